/** The kernel's accounts of memory, from made-up files. */
import t from 'tap'
import { watchKernelMemory, watchOwnMemory } from '../../src/linux/process-memory.ts'
import { hardMemoryLimit } from '../../src/linux/soft-memory-limit.ts'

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

t.test("the kernel's memory counts only in the cgroup that sets the limit", async t => {
  t.same(watchKernelMemory(4096, read)(), { sockets: 50, other: 1 + 2 + 4 })
  t.same(watchKernelMemory(8192, read)(), { sockets: 0, other: 0 })
})

t.test('the hard limit is found', async t => {
  t.equal(hardMemoryLimit(read), 4096)
  t.equal(hardMemoryLimit(() => 'max\n'), Infinity)
})
