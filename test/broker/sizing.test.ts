/** How threads, caches, heaps and each thread's budgets follow the machine. */
import t from 'tap'
import { brokerConfig, type SettingName } from '../../src/config/config.ts'
import { type Machine, sizeBroker, type Sizing, thisMachine } from '../../src/broker/main/sizing.ts'
import {
  creditRequests,
  jobHeapBytes,
  keptOpenMax,
  mailboxLimits,
  peerAssemblyBytes
} from '../../src/broker/reactor/thread-budgets.ts'
import { diskQuotas } from '../../src/storage/disk/real-disk.ts'
import { isSoftMemoryLimit } from '../../src/runtime/linux/memory-limits.ts'

const mib = 2 ** 20
const machine = (cores: number, memoryMib: number, limit: Machine['limit'] = 'hard'): Machine => ({
  cores,
  memoryBytes: memoryMib * mib,
  limit
})
const size = (on: Machine, given: Partial<Record<SettingName, unknown>> = {}): Sizing =>
  sizeBroker(brokerConfig(given), name => name in given, on)
const cachesOf = ({ config }: Sizing): number[] =>
  [config.performanceWriteCacheBytes, config.performanceReadCacheBytes, config.logCleanerMemoryBytes].map(n => n / mib)

t.test('the defaults follow cores and memory', async t => {
  t.same([128, 256, 512, 1024, 2048, 8192].map(limit => size(machine(32, limit)).threads), [1, 1, 3, 7, 15, 32])
  t.equal(size(machine(384, 2 ** 20, 'none')).threads, 256)
  t.same(size(machine(2, 2048)).config, brokerConfig())
  t.same(cachesOf(size(machine(32, 256))), [16, 32, 32])
  t.same(cachesOf(size(machine(64, 65_536))), [256, 1024, 128])
  t.equal(size(machine(2, 4096, 'none')).explanation, 'using up to 2 threads, one for each core, with 4 GiB of memory')
  const limits = Array.from({ length: 64 }, (_, step) => 256 + 64 * step)
  t.same(limits.filter(limit => size(machine(64, limit)).warning !== undefined), [], 'and always fit')
})

t.test('a small container keeps a larger share in reserve', async t => {
  const reserveOf = (limit: number): number => size(machine(2, limit)).config.memoryReserveBytes / 2 ** 20
  t.same([256, 512, 768, 1024, 4096].map(reserveOf), [48, 96, 96, 128, 256])
  const withThreads = (limit: number): number[] =>
    [1, 2, 3, 7].map(started => size(machine(8, limit)).reserveOf(limit * 2 ** 20, started) / 2 ** 20)
  t.same(withThreads(1024), [128, 128, 128, 256], 'the reserve follows the threads that have started')
  t.same(withThreads(512).slice(0, 3), [96, 96, 128])
  t.same(withThreads(4096), [256, 256, 256, 256])
})

t.test('a reserve without a unit or above half the memory causes a warning', async t => {
  const warning = (memoryReserveBytes: string): string | undefined =>
    size(machine(1, 512), { memoryReserveBytes }).warning
  t.match(warning('256'), /only 256 bytes/)
  t.match(warning('257MiB'), /at most half/)
  t.equal(warning('256MiB'), undefined)
  t.equal(warning('0'), undefined)
})

t.test('the largest request follows a small memory, unless it or the largest message is given', async t => {
  const largest = (limit: number, given = {}): number => size(machine(4, limit), given).config.maxRequestBytes / mib
  t.same([256, 512, 1024, 2048, 8192].map(limit => largest(limit)), [25, 25, 48, 100, 100])
  t.same([largest(512, { maxRequestBytes: '120MiB' }), largest(512, { messageMaxBytes: '40MiB' })], [120, 41])
})

t.test('given settings are kept, with a warning if they cannot fit', async t => {
  t.same(cachesOf(size(machine(64, 65_536), { performanceWriteCacheBytes: '16MiB' })), [16, 1024, 128])
  t.match(size(machine(16, 256), { threads: 16 }), { threads: 16, warning: /limit of 256 MiB.*lower threads$/ })
  t.match(size(machine(2, 512), { performanceReadCacheBytes: '1GiB' }).warning, /lower performance.read_cache_size/)
  t.match(size(machine(2, 128)).warning, /give it more memory$/)
})

t.test('a heap may grow as far as the system lets it, up to 2 GiB', async t => {
  const machines = [machine(32, 512), machine(32, 4096), machine(32, 512, 'soft'), machine(2, 512, 'none')]
  t.same(machines.map(on => size(on).resourceLimits.maxOldGenerationSizeMb), [512, 2048, 2048, 2048])
})

t.test('a container does not lower the limits of the job queue, but a heap size that was chosen does', async t => {
  t.equal(jobHeapBytes(524 * mib, 512 * mib), 2048 * mib)
  for (const limit of [0, 512 * mib, 2 ** 64]) {
    for (const chosen of [256 * mib, 4096 * mib]) t.equal(jobHeapBytes(chosen, limit), chosen)
  }
})

t.test('absent and soft limits are recognised', async t => {
  for (const unlimited of [0, 2 ** 63 - 4096, 2 ** 64]) t.equal(thisMachine(unlimited).limit, 'none')
  t.match(thisMachine(123 * mib), { memoryBytes: 123 * mib, limit: 'hard' })
  const isSoft = (groups: string, files: Record<string, string>): boolean =>
    isSoftMemoryLimit(
      4096,
      path => path === '/proc/self/cgroup' ? groups : files[path.replace('/sys/fs/cgroup/', '')] ?? ''
    )
  t.ok(isSoft('0::/a\n', { 'a/memory.high': '4096\n', 'a/memory.max': 'max\n' }))
  t.notOk(isSoft('0::/a\n', { 'a/memory.high': '4096\n', 'a/memory.max': '4096\n' }))
  t.ok(isSoft('4:memory:/docker/a\n0::/\n', { 'memory/memory.soft_limit_in_bytes': '4096\n' }))
  t.notOk(isSoft('4:memory:/a\n', { 'memory/a/memory.limit_in_bytes': '4096\n' }))
})

t.test('memory_limit counts as a hard limit, unless a lower one is found', async t => {
  for (const found of [0, 256 * mib, 2 ** 64]) {
    t.match(thisMachine(found, 256 * mib), { memoryBytes: 256 * mib, limit: 'hard' })
  }
  t.equal(thisMachine(123 * mib, 256 * mib).memoryBytes, 123 * mib)
  t.throws(() => brokerConfig({ memoryLimitBytes: '512' }), /memory_limit.*from 64MiB/, 'a forgotten unit is rejected')
})

t.test('one of 64 threads can carry a load by itself', async t => {
  t.same(diskQuotas(64, 64), diskQuotas(16, 2))
  t.equal(keptOpenMax(64, 200_000), keptOpenMax(2, 200_000))
  t.equal(peerAssemblyBytes({ threads: 64 }), 32 * mib)
  t.equal(creditRequests(64), 1024)
  for (const threads of [1, 3, 9, 256]) {
    t.ok(mailboxLimits(threads).mailboxRequestsMax >= threads * creditRequests(threads), 'a mailbox holds all credit')
  }
})
