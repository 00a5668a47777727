import t from 'tap'
import { usableCores } from '../../../src/runtime/linux/cpu-quotas.ts'

const allowed = 8
const coresWith = (files: Record<string, string>): number => usableCores(path => files[path] ?? '', allowed)

t.test('a quota of cgroup v1 limits the cores of a container', async t => {
  const under = (quota: number): number =>
    coresWith({
      '/proc/self/cgroup': '2:cpu,cpuacct:/docker/broker\n',
      '/proc/self/mountinfo': '37 36 0:33 /docker/broker /cpu ro - cgroup cgroup rw,cpu,cpuacct\n',
      '/cpu/cpu.cfs_quota_us': `${quota}\n`,
      '/cpu/cpu.cfs_period_us': '100000\n'
    })
  t.equal(under(50_000), 1, 'half a core runs one thread')
  t.equal(under(250_000), 2, 'a part of a further core does not count')
  t.equal(under(2 * allowed * 100_000), allowed, 'the affinity is tighter')
  t.equal(under(-1), allowed, 'there is no quota')
})

t.test("the quota of a service's slice counts too", async t => {
  const files = {
    '/proc/self/cgroup': '0::/mq.slice/ringmq.service\n',
    '/proc/self/mountinfo': '35 24 0:30 / /groups rw - cgroup2 cgroup2 rw\n',
    '/groups/mq.slice/cpu.max': '300000 100000\n',
    '/groups/mq.slice/ringmq.service/cpu.max': 'max 100000\n'
  }
  t.equal(coresWith(files), 3)
})

t.test('without cgroups, all allowed cores count', async t => {
  t.equal(coresWith({}), allowed)
})
