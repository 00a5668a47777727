/** How much free space the pending messages need, when it is measured, and which old segments are emptied or kept. */
import t from 'tap'
import { DiskSpace, type DiskSpaceMessage, spaceLimits } from '../../../../src/actors/partition/pending/disk-space.ts'
import { KeptFiles } from '../../../../src/actors/partition/pending/kept-files.ts'
import type { PendingLog, PendingReplica } from '../../../../src/actors/partition/pending/io.ts'
import type { PendingReads } from '../../../../src/actors/partition/pending/reads.ts'
import { planRelocation, slackLimits } from '../../../../src/actors/partition/pending/relocation-plan.ts'
import { TurnShare } from '../../../../src/actors/partition/pending/turn-share.ts'
import { windowLimits, WriteWindow } from '../../../../src/actors/partition/pending/write-window.ts'
import type { Effect } from '../../../../src/base/effect.ts'
import { PendingSlots, SlotState } from '../../../../src/storage/pending/slots.ts'
import { PendingStore } from '../../../../src/storage/pending/store.ts'
import type { Outbox } from '../../../../src/runtime/actor.ts'
import { override } from '../../../support/override.ts'
import { addSlot } from './site-kit.ts'

const segmentsOf = (...sizes: number[]) => sizes.map((size, index) => ({ base: 10 * index, size }))

/** The largest segment with a message has 4,000 bytes, so the floor is 8,000 and the reserve 5,000. */
class Disk {
  freeBytes = 100_000
  measurements = 0
  readonly timers: number[] = []
  readonly store = new PendingStore(0)
  readonly share = new TurnShare(() => 0)
  readonly space: DiskSpace
  readonly #results: DiskSpaceMessage[] = []
  readonly out = {
    timer: (delayMs: number) => this.timers.push(delayMs),
    effect: ({ run }: Effect) => run(result => this.#results.push(result as never))
  } as unknown as Outbox

  constructor (largest = 4000) {
    const freeBytes = async (): Promise<number> => {
      this.measurements++
      return this.freeBytes
    }
    const log = { segments: segmentsOf(largest, 9000, 100), freeBytes }
    this.space = new DiskSpace({ log } as unknown as PendingReplica, this.share)
    for (const segment of [0, 20]) addSlot(this.store.slots, segment, 10)
  }

  async settle (now: number): Promise<DiskSpace> {
    await Promise.resolve()
    for (const result of this.#results.splice(0)) this.space.received(result, this.store, now, this.out)
    return this.space
  }

  async measure (freeBytes: number, now: number): Promise<DiskSpace> {
    this.freeBytes = freeBytes
    this.space.measure(this.store, now, this.out)
    return await this.settle(now)
  }

  /** Returns whether the space was measured. */
  async watch (appendedBytes: number, isWriting: boolean, now: number): Promise<boolean> {
    const before = this.measurements
    this.space.watch(this.store, appendedBytes, isWriting, now, this.out)
    await this.settle(now)
    return this.measurements > before
  }
}

t.test('new messages stop first, then deliveries, and claims last', async t => {
  override(t, spaceLimits, { floorBytesMin: 1600 })
  for (const [largest, floor, reserve] of [[4000, 8000, 5000], [200, 1600, 800]] as const) {
    const disk = new Disk(largest)
    const stops = []
    for (const freeBytes of [floor, reserve, floor / 8].flatMap(bound => [bound, bound - 1])) {
      const { isShort, isShortForDeliveries, isShortForClaims } = await disk.measure(freeBytes, 0)
      stops.push([isShort, isShortForDeliveries, isShortForClaims].filter(Boolean).length)
    }
    t.same([stops, disk.space.floorBytes, disk.timers], [[0, 1, 1, 2, 2, 3], floor, [1000]])
    for (const slot of [0, 1]) disk.store.slots.remove(slot)
    t.equal((await disk.measure(0, 0)).isShort, false, 'without messages there is no floor')
  }
})

t.test('a thread writes a sixteenth of the spare space, within two seconds of a measurement', async t => {
  override(t, spaceLimits, { floorBytesMin: 1600 })
  const disk = new Disk()
  const { share, space } = disk
  Object.assign(share, { takenBytes: 700, inFlightBytes: 200 })
  await disk.measure(6600, 1000)
  await disk.watch(0, false, 3000)
  const allowed = [600, 601, 906, 907].map(takenBytes => {
    share.takenBytes = takenBytes
    return [space.allowsDelivery, space.allowsRelocation]
  })
  t.same(allowed, [[true, true], [false, true], [false, true], [false, false]])
  share.takenBytes = 500
  await disk.watch(0, false, 3001)
  t.same([space.allowsDelivery, space.allowsRelocation, space.relocationBytes], [false, false, 6500])
})

t.test('the space is measured each second, and sooner if the log has grown or a write waits for it', async t => {
  override(t, spaceLimits, { floorBytesMin: 1600 })
  const disk = new Disk()
  for (const now of [1000, 1999, 2000]) {
    disk.space.check(disk.store, now, disk.out)
    await disk.settle(now)
  }
  t.equal(disk.measurements, 2)
  const steps = [
    [101, false, 2004],
    [100, true, 2005],
    [101, false, 2005],
    [201, false, 2100],
    [201, false, 5000],
    [201, true, 5000]
  ] as const
  const measured = []
  for (const [appendedBytes, isWriting, now] of steps) measured.push(await disk.watch(appendedBytes, isWriting, now))
  t.same(measured, [false, false, true, false, false, true])
  await disk.measure(4000, 6000)
  t.equal(await disk.watch(201, true, 6100), false, 'on a full disk only copies wait for a measurement')
  disk.space.received({ kind: 'pending-space-check' }, disk.store, 7000, disk.out)
  await disk.settle(7000)
  t.same(disk.timers, [1000, 1000])
})

t.test('a pass may use the reserve once the space of the one before is back, or after 45 seconds', async t => {
  override(t, spaceLimits, { floorBytesMin: 25_600 })
  for (const [freeBytes, copied, backAt] of [[20_000, 1000, 12_300], [10_000, 0, 9900]] as const) {
    const disk = new Disk()
    ;(await disk.measure(freeBytes, 1000)).roundBegun(copied)
    const budgets = []
    for (const [free, now] of [[backAt, 2000], [backAt - 1, 45_999], [backAt - 1, 46_000]] as const) {
      budgets.push((await disk.measure(free, now)).roundBytes - free)
    }
    t.same(budgets, [-1600, -12_800, -1600])
  }
})

t.test("a partition's writes take half of the thread's window, and leave it when they are durable", async t => {
  override(t, windowLimits, { threadBytesMax: 100 })
  const log = { logEndOffset: 5, durableEndOffset: 4 }
  const share = new TurnShare(() => 0)
  const [one, other, idle] = [1, 2, 3].map(() => new WriteWindow(log as unknown as PendingLog, share))
  const opens = [[one!, 49], [one!, 1], [other!, 49], [other!, 1]] as const
  const results = opens.map(([window, bytes]) => {
    window.take(bytes)
    return [one!.isOpen, idle!.isOpen]
  })
  t.same(results, [[true, true], [false, true], [false, true], [false, false]])
  one!.appended(50)
  one!.advance()
  other!.clear()
  t.equal(share.inFlightBytes, 50)
  log.durableEndOffset = 5
  one!.advance()
  t.same([share.inFlightBytes, share.takenBytes], [0, 100])
})

/** Plans for files of `[size, live bytes]`, which lie below the log start. Each message has 10 bytes of entries. */
function plan (
  files: Array<[number, number]>,
  more: { isShort?: boolean, roundBytes?: number, logStartOffset?: number } = {}
) {
  const { isShort = false, roundBytes = Infinity, logStartOffset = 10 * files.length } = more
  const slots = new PendingSlots()
  for (const [index, [, live]] of files.entries()) if (live > 0) addSlot(slots, 10 * index, live - 10)
  const segments = segmentsOf(...files.map(([size]) => size), 0)
  const log = { segments, logStartOffset, config: { segmentBytesMax: 100 } } as unknown as PendingLog
  return {
    slots,
    ends: (isCompacted = false) => planRelocation(log, slots, { isShort, roundBytes, floorBytes: 800 }, 10, isCompacted)
  }
}

t.test('the oldest files are emptied as far as that gains most, if it gains more than the slack', async t => {
  t.same([plan([[500, 50]]).ends(), plan([[501, 50]]).ends()], [[], [10]])
  t.same(plan([[600, 50], [200, 150], [200, 50], [300, 99], [200, 101]]).ends(), [10, 20, 30, 40])
  t.same(plan([[900, 0], [500, 50]]).ends(), [], 'a file without messages goes anyway')
  t.same(
    plan([[1, 20], [1, 0], [1, 0], [1, 0], [1, 0]]).ends().length,
    5,
    'a tiny file counts as a quarter of the slack'
  )
  t.same(plan([[900, 20], [900, 20]], { logStartOffset: 19 }).ends(), [10], 'consumers still read the second file')
  override(t, slackLimits, { bytesMax: 50 })
  t.same(plan([[151, 50]]).ends(), [10])
})

t.test('on a full disk a small gain is enough, if the copies fit', async t => {
  t.same([430, 431].map(size => plan([[size, 320]], { isShort: true }).ends()), [[], [10]])
  t.same(plan([[900, 0], [900, 20]], { isShort: true }).ends(), [], 'the oldest file may free enough')
  t.same([19, 20, 159, 160].map(roundBytes => plan([[900, 20], [900, 20]], { roundBytes }).ends().length), [0, 1, 1, 2])
})

t.test('only a schedule is moved out of the way of compaction', async t => {
  const { slots, ends } = plan([[900, 20]], { logStartOffset: 0 })
  t.same(ends(true), [])
  slots.setState(0, SlotState.schedule)
  t.same([ends(false), ends(true)], [[], [10]])
})

t.test('a file is released once its last message has gone, and that is synced', async t => {
  const log = { firstOffset: 0, logStartOffset: 0, syncedEndOffset: 25, segments: segmentsOf(1, 1, 1, 1) }
  const state = { bodiesFrom: 0 }
  let closes = 0
  const reads = { closeFiles: () => closes++ } as unknown as PendingReads
  const files = new KeptFiles(log as unknown as PendingLog, reads, state)
  const store = new PendingStore(25)
  const slots = [10, 20].map(segment => addSlot(store.slots, segment, 1))
  const release = (isCompacted = false): unknown[] => {
    const wasOutdated = files.isOutdated(store)
    files.release(store, isCompacted)
    return [wasOutdated, state.bodiesFrom, files.needsSync]
  }
  t.same([release(), release()], [[true, 10, false], [false, 10, false]])
  store.slots.remove(slots[0]!)
  store.passOver(32)
  t.same(release(), [true, 10, false], 'no sync is forced for a file that consumers still read')
  t.same(release(true), [false, 10, true])
  files.stop()
  log.logStartOffset = 20
  t.same([release(), release()], [[true, 10, true], [true, 10, true]])
  log.syncedEndOffset = 32
  store.slots.remove(slots[1]!)
  store.passOver(35)
  t.same([release(), closes], [[true, 20, false], 0])
  log.firstOffset = 20
  t.same([release(), closes], [[true, 20, false], 1])
})
