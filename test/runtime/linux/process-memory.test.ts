/** The kernel's accounts of memory, from made-up files. */
import t from 'tap'
import { watchKernelMemory, watchOwnMemory } from '../../../src/runtime/linux/process-memory.ts'
import { hardMemoryLimit, isSoftMemoryLimit, memoryLimit } from '../../../src/runtime/linux/memory-limits.ts'

const files: Record<string, string> = {
  '/proc/self/cgroup': '0::/ringmq\n',
  '/sys/fs/cgroup/ringmq/memory.max': '4096\n',
  '/sys/fs/cgroup/ringmq/memory.stat':
    'anon 900\nkernel_stack 1\nsec_pagetables 90\npagetables 2\nsock 50\nslab_reclaimable 80\nslab_unreclaimable 4\n'
}
const read = (path: string): string => files[path] ?? ''

t.test('only anonymous memory counts, and a failed reading repeats the last one', async t => {
  let text = 'VmRSS:\t  90 kB\nRssAnon:\t  40 kB\n'
  const measure = watchOwnMemory(() => text)
  t.equal(measure(), 40 * 1024)
  text = ''
  t.equal(measure(), 40 * 1024)
})

t.test("the kernel's memory counts only if the process has a limit", async t => {
  t.same(watchKernelMemory(true, read)(), { sockets: 50, other: 1 + 2 + 4 })
  t.same(watchKernelMemory(false, read)(), { sockets: 0, other: 0 })
})

t.test('without such a cgroup, the page tables of the process count', async t => {
  const read = (path: string): string => path === '/proc/self/status' ? 'VmPTE:\t  7 kB\n' : ''
  t.same(watchKernelMemory(true, read)(), { sockets: 0, other: 7 * 1024 })
})

t.test('the hard limit is found', async t => {
  t.equal(hardMemoryLimit(read), 4096)
  t.equal(hardMemoryLimit(() => 'max\n'), Infinity)
})

const readerOf = (groups: string, files: Record<string, string>) => (path: string): string =>
  path === '/proc/self/cgroup' ? groups : files[path.replace('/sys/fs/cgroup/', '')] ?? ''

t.test("a slice's limit binds its service", async t => {
  const read = readerOf('0::/outer/inner/ringmq\n', {
    'outer/memory.max': '4096\n',
    'outer/memory.stat': 'sock 70\n',
    'outer/inner/memory.max': '8192\n',
    'outer/inner/ringmq/memory.max': 'max\n',
    'outer/inner/ringmq/memory.high': '4096\n',
    'outer/inner/ringmq/memory.stat': 'sock 50\n'
  })
  for (const reported of [0, 8192, 2 ** 64]) t.equal(memoryLimit(read, reported), 4096, `Node.js reports ${reported}`)
  t.equal(memoryLimit(read, 2048), 2048, 'a lower limit of the service prevails')
  t.notOk(isSoftMemoryLimit(4096, read), 'an equal soft limit does not hide it')
  t.equal(watchKernelMemory(true, read)().sockets, 50, "only the service's sockets count")
})

t.test("an ancestor's limit is found in version 1", async t => {
  const read = readerOf('4:memory:/outer/ringmq\n0::/\n', {
    'memory/outer/memory.limit_in_bytes': '4096\n',
    'memory/outer/ringmq/memory.limit_in_bytes': '9223372036854771712\n'
  })
  t.equal(memoryLimit(read, 2 ** 64), 4096)
  t.equal(watchKernelMemory(true, read)(2).other, 2 * 4096, "the kernel's memory is estimated")
})

t.test('version 1 tells the limit of a parent that the container cannot see', async t => {
  const read = readerOf('4:memory:/ecs/task/container\n', {
    'memory/memory.limit_in_bytes': '9223372036854771712\n',
    'memory/memory.stat': 'cache 1\nhierarchical_memory_limit 4096\nhierarchical_memsw_limit 8192\n'
  })
  t.equal(memoryLimit(read, 0), 4096)
})

t.test('the costly statistics of version 1 are not read if all ancestors are visible', async t => {
  const paths: string[] = []
  const read = readerOf('4:memory:/\n', { 'memory/cgroup.sane_behavior': '0\n' })
  hardMemoryLimit(path => {
    paths.push(path)
    return read(path)
  })
  t.same(paths.filter(path => path.endsWith('memory.stat')), [])
})
