import { availableParallelism, cpus } from 'node:os'
import t from 'tap'
import { IdleCores } from '../../../src/runtime/linux/idle-cores.ts'

type Files = (second: number) => Record<string, string>

/** Measures one second on eight cores. The process keeps core 0 busy and half of core 1; the others idle. */
function idleWith (...layers: Files[]): number {
  let second = 1
  const line = (busy: number, core: number): string =>
    `cpu${core} ${busy * second} 0 0 ${(100 - busy) * second / 2} ${(100 - busy) * second / 2} 0 0 0 7 7\n`
  const files = (): Record<string, string> =>
    Object.assign(
      { '/proc/stat': `cpu  1 1 1 1 1\n${[100, 50, 0, 0, 0, 0, 0, 0].map(line).join('')}intr 1\n` },
      ...layers.map(layer => layer(second))
    )
  const idle = new IdleCores({
    read: path => files()[path] ?? '',
    nowMs: () => 1000 * second,
    usedMs: () => 1500 * second,
    cores: () => 4
  })
  idle.measure()
  second++
  return idle.measure()
}

t.test('only the cores that the affinity allows count', async t => {
  const allowed = (list: string): Files => () => ({ '/proc/self/status': `Name:\tnode\nCpus_allowed_list:\t${list}\n` })
  t.strictSame(['0-7', '0-1,4,6-63', '0,1', '1'].map(list => idleWith(allowed(list))), [6.5, 3.5, 0.5, 0])
  t.equal(idleWith(second => allowed(`0-${second}`)(second)), 0, 'the affinity has just changed')
})

t.test('the time of nice programs counts as idle, unless this process is one of them', async t => {
  const atNice = (value: number): Files => second => ({
    '/proc/stat': `cpu0 ${100 * second} 0 0 0 0\ncpu1 0 ${100 * second} 0 0 0\n`,
    '/proc/self/stat': `7 (a) b) R 1 7 7 0 -1 4194304 90 0 0 0 5 5 0 0 ${20 + value} ${value} 11 0\n`
  })
  t.equal(idleWith(atNice(0)), 1)
  t.equal(idleWith(atNice(19)), 0)
})

t.test("without the kernel's figures, the cores that the process does not use count as idle", async t => {
  for (const stat of ['', 'cpu0 0 0 0 0 0 0 0 0\n']) t.equal(idleWith(() => ({ '/proc/stat': stat })), 2.5)
})

t.test('the tightest quota of cgroup v2 counts', async t => {
  const mounted = (path: string): Files => () => ({
    '/proc/self/cgroup': `0::${path}\n`,
    '/proc/self/mountinfo': '35 24 0:30 / /groups rw shared:9 - cgroup2 cgroup2 rw,nsdelegate\n'
  })
  const group = (path: string, quota: string, usedCores: number): Files => second => ({
    [`/groups${path}/cpu.max`]: `${quota} 50000\n`,
    [`/groups${path}/cpu.stat`]: `usage_usec ${usedCores * 1e6 * second}\nnr_throttled 3\n`
  })
  const nested = mounted('/pod/broker')
  t.equal(idleWith(nested, group('/pod/broker', 'max', 1.5)), 6.5)
  t.equal(idleWith(nested, group('/pod/broker', '200000', 1.5)), 2.5)
  t.equal(idleWith(nested, group('/pod/broker', '200000', 1.5), group('/pod', '250000', 4.75)), 0.25, 'busy siblings')
  t.equal(idleWith(nested, group('/pod', '5000000', 1.5)), 6.5, 'the machine is smaller than the quota')
  t.equal(idleWith(mounted('/'), group('', '50000', 0.25)), 0, 'a quota of one core never has another')
})

t.test('the tightest quota of cgroup v1 counts', async t => {
  const mounted = (root: string, controllers: string): Files => () => ({
    '/proc/self/cgroup': `3:cpuset:/other\n2:${controllers}:/my pod/broker\n0::/\n`,
    '/proc/self/mountinfo': [
      '39 36 0:35 / /cpuset rw - cgroup cgroup rw,cpuset',
      `37 36 0:33 ${root} /cpu rw - cgroup cgroup rw,${controllers}`,
      '46 36 0:42 / /unified rw - cgroup2 cgroup2 rw'
    ].join('\n')
  })
  const group = (path: string, quota: number): Files => () => ({
    [`/cpu${path}/cpu.cfs_quota_us`]: `${quota}\n`,
    [`/cpu${path}/cpu.cfs_period_us`]: '100000\n'
  })
  const host = [mounted('/', 'cpu'), group('/my pod/broker', -1), group('/my pod', 300_000)]
  t.equal(idleWith(...host), 1.5)
  t.equal(idleWith(...host, second => ({ '/cpu/my pod/cpu.stat': `nr_throttled ${second}\n` })), 0, 'busy siblings')
  const used: Files = second => ({ '/cpu/cpuacct.usage': `${2e9 * second}\n` })
  t.equal(idleWith(mounted('/my\\040pod/broker', 'cpu,cpuacct'), group('', 300_000), used), 1, 'in a container')
  t.equal(idleWith(mounted('/other', 'cpu'), group('', 100_000)), 6.5, 'the mount of another group')
})

t.test('this machine', async t => {
  const idle = new IdleCores()
  t.equal(idle.measure(), 0)
  const cores = idle.measure()
  t.ok(cores >= 0 && cores < Math.max(cpus().length, availableParallelism()))
})
