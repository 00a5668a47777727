/** The limit and the budget that follow from made-up files of cgroups. All sizes are in MiB. */
import { totalmem } from 'node:os'
import t from 'tap'
import { watchBounds } from '../../src/broker/main/memory-bounds.ts'
import { type Machine, sizeBroker } from '../../src/broker/main/sizing.ts'
import { brokerConfig, type SettingName } from '../../src/config/config.ts'

const mib = 2 ** 20
const unlimited: Machine = { cores: 1, memoryBytes: totalmem(), limit: 'none' }

/** `files` has the values of the cgroups `slice` and `slice/unit`, and the texts of other files. */
function setUp (files: Record<string, number | string>, given: Partial<Record<SettingName, unknown>> = {}) {
  const state = { isOutOfDescriptors: false }
  const read = (path: string): string => {
    if (state.isOutOfDescriptors) throw new Error('EMFILE')
    const value = files[path.replace('/sys/fs/cgroup/', '')] ?? (path === '/proc/self/cgroup' ? '0::/slice/unit\n' : '')
    return typeof value === 'number' ? `${value * mib}\n` : value
  }
  const bounds = watchBounds(sizeBroker(brokerConfig(given), name => name in given, unlimited), unlimited, read)
  return { state, bounds, budget: () => bounds().budgetBytes / mib }
}

t.test('the budget and the default reserve follow the limit', async t => {
  const files: Record<string, number | string> = {}
  const { budget, bounds } = setUp(files)
  for (const [limit, reserve] of [[512, 96], [1024, 128], [256, 48]] as const) {
    files['slice/memory.max'] = limit
    t.equal(budget(), limit - reserve)
    t.equal(bounds().plannedBytes, limit * mib)
  }
  files['slice/memory.max'] = 'max\n'
  t.has(bounds(), { limitBytes: totalmem(), isLimited: false })
})

t.test('given settings stay', async t => {
  const files = { 'slice/memory.max': 512 }
  const { budget } = setUp(files, { memoryLimitBytes: '768MiB', memoryReserveBytes: '10MiB' })
  t.equal(budget(), 512 - 10)
  files['slice/memory.max'] = 1024
  t.equal(budget(), 768 - 10)
})

t.test('a limit that cannot be read stays', async t => {
  const { state, budget } = setUp({ 'slice/memory.max': 512 })
  const before = budget()
  state.isOutOfDescriptors = true
  t.equal(budget(), before)
})

t.test('the budget ends just below the lowest memory.high and the swap that the process may use', async t => {
  const limits = { 'slice/memory.high': 512, 'slice/unit/memory.high': 600, 'slice/unit/memory.max': 1024 }
  const swap = { '/proc/meminfo': `SwapTotal: ${4096 * 1024} kB\n` }
  const below = (ceiling: number): number => ceiling - 32 - ceiling / 16
  const cases: Array<[string, Record<string, number | string>, number, number]> = [
    ['a machine without swap', {}, below(512), 0],
    ['a slice without swap', { ...swap, 'slice/memory.swap.max': 0 }, below(512), 0],
    ['a swappiness of 0', { ...swap, '/proc/sys/vm/swappiness': '0\n' }, below(512), 0],
    ['little swap', { ...swap, 'slice/unit/memory.swap.max': 100 }, below(512 + 100), 0],
    ['ample swap', swap, 1024 - 128, 512 + 4096 - 1024],
    ['swap that ends at the hard limit', { ...swap, 'slice/memory.swap.max': 512 }, 1024 - 128, 0],
    ['a hard limit nearby', { 'slice/unit/memory.max': 520 }, 520 - 96, 0]
  ]
  for (const [title, files, budget, uncounted] of cases) {
    const wanted = { budgetBytes: budget * mib, uncountedSwapBytes: uncounted * mib }
    t.has(setUp({ ...limits, ...files }).bounds(), wanted, title)
  }
  t.equal(setUp(limits, { memoryLimitBytes: '512MiB' }).budget(), 512 - 96, 'memory_limit gives a full reserve')
  t.has(setUp(limits, { memoryReserveBytes: 0 }).bounds(), { ceilingBytes: 1024 * mib, budgetBytes: 1024 * mib })
})

t.test('the soft limit of version 1 changes nothing', async t => {
  const { bounds } = setUp({ '/proc/self/cgroup': '4:memory:/unit\n', 'memory/unit/memory.soft_limit_in_bytes': 512 })
  t.same(bounds(), setUp({}).bounds())
  t.has(bounds(), { ceilingBytes: totalmem(), uncountedSwapBytes: Infinity })
})
