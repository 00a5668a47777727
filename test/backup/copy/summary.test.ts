/** Pruning reads each document once, and its summary never costs a backup an object. */
import t from 'tap'
import { summaryEnding } from '../../../src/backup/copy/summary.ts'
import { checkPresent } from '../../../src/backup/manifest-objects.ts'
import { ObjectLocked } from '../../../src/storage/objects/backup-error.ts'
import { dayMs, FakeLog, intercepted, World } from './kit.ts'

const runsPerDay = 8
const summariesOf = (world: World): string[] => world.names('removed/').filter(name => name.endsWith(summaryEnding))

/** Makes backups for three days, and returns how many operations of a kind each has sent. */
async function countsOf (kind: string, options: Parameters<World['backUp']>[0], locks = false): Promise<number[]> {
  const [world, counts] = [new World(), [] as number[]]
  world.logs.set('clicks', new FakeLog())
  const store = intercepted(world.store, async (operation, what) => {
    if (what.startsWith(kind)) counts[counts.length - 1]!++
    if (locks && what.startsWith('remove removed/')) throw new ObjectLocked('it is locked')
    return await operation()
  })
  while (counts.length < 3 * runsPerDay) {
    counts.push(0)
    world.nowMs += dayMs / runsPerDay
    world.log.append(1)
    await world.backUp({ store, ...options })
  }
  return counts
}

for (const options of [{ keep: 2 }, { keep: 1000 }, { keep: 1000, excluded: ['clicks'] }]) {
  t.test(`no run reads more than the third, with ${JSON.stringify(options)}`, async t => {
    const counts = await countsOf('get', options)
    t.equal(Math.max(...counts), counts[2])
  })
}

t.test('the attempts to remove locked lists do not grow', async t => {
  const counts = await countsOf('remove removed/', { keep: 2 }, true)
  t.equal(counts.at(-1), counts.at(-runsPerDay))
})

t.test('a backup is removed by hand, and only an older one shares its objects', async t => {
  const world = new World()
  world.log.append(3)
  for (const full of [false, false, true]) await world.backUp({ keep: 9, full })
  await world.store.remove(world.names('backups/')[1]!)
  world.nowMs += 2 * dayMs
  await world.backUp({ keep: 9 })
  t.same(await world.problems(), [])
  t.equal(summariesOf(world).length, 1)
})

for (const fault of ['damaged', 'outdated, as after a pruning by version 0.5.0']) {
  t.test(`a removed backup keeps its day if the summary is ${fault}`, async t => {
    const world = new World()
    world.log.append(3)
    const { manifest } = await world.backUp({ keep: 1 })
    const outdated = (await world.store.get(summariesOf(world)[0]!))!
    world.nowMs += 2 * dayMs
    await world.backUp({ keep: 1, full: true })
    await world.store.put(summariesOf(world)[0]!, [fault === 'damaged' ? outdated.toReversed() : outdated])
    await world.backUp({ keep: 1 })
    await t.resolves(checkPresent(world.store, manifest))
  })
}
