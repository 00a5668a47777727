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
