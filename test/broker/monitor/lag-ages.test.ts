import t from 'tap'
import type { AskLog } from '../../../src/broker/monitor/lag-ages.ts'
import { LagTracker, type Offsets, sampleOffsets } from '../../../src/broker/monitor/offset-samples.ts'
import { Sample } from '../../../src/broker/monitor/sample.ts'

/** A monitor of one group. All times are in seconds. @param timeOf  the timestamps in the log */
function watching (timeOf: (offset: number) => number | undefined, partitionCount = 1) {
  const tracker = new LagTracker(60_000)
  let [before, after]: Array<Offsets | undefined> = []
  const asked: number[] = []
  const log: AskLog = {
    hasTime: () => true,
    retentionMs: () => Infinity,
    firstMessage: async (_topic, _index, offset) => {
      asked.push(offset)
      const time = timeOf(offset)
      return time === undefined ? undefined : { offset: Number.isNaN(time) ? offset + 1 : offset, atMs: 1000 * time }
    }
  }
  const sampleAt = (second: number): Sample => {
    const sample = new Sample()
    sampleOffsets(sample, before, after!, 1000 * second)
    return sample
  }
  const ageAt = (second: number): number => sampleAt(second).get('group.lagSeconds', 'g')
  const read = async (second: number, committed: number, end: number): Promise<number> => {
    const partitions = Array.from({ length: partitionCount }, (_, index) => {
      return { index, committed, end, lag: end - committed }
    })
    const group = { groupId: 'g', members: 1, idleMs: 0, topics: [{ topic: 't', partitions }] }
    const groups = await tracker.read([group], 1000 * second, () => undefined, log)
    ;[before, after] = [after, { monotonicMs: 1000 * second, groups, orderedEnds: new Map() }]
    return ageAt(second)
  }
  return { read, ageAt, sampleAt, asked }
}

t.test('a backlog predates the first reading: the log tells its age, once', async t => {
  const { read, ageAt, asked } = watching(() => -600)
  t.same([await read(0, 5, 10), ageAt(20), await read(30, 5, 10), ageAt(50)], [600, 620, 630, 650])
  t.same(asked, [5])
})

t.test("a partition's leader has responded for the second of two groups only", async t => {
  const groups = [{}, { end: 10, lag: 5 }].map((known, at) => (
    {
      groupId: `g${at}`,
      members: 1,
      idleMs: 0,
      topics: [{ topic: 't', partitions: [{ index: 0, committed: 5, ...known }] }]
    }
  ))
  const readings = await new LagTracker(60_000).read(groups, 0, () => undefined)
  t.same([...readings.values()].map(({ lag }) => lag), [NaN, 5])
})

t.test('the log does not tell, or has a future time: the age is unknown, and has a lower bound', async t => {
  for (const time of [undefined, 3600]) {
    const { read, sampleAt } = watching(() => time)
    t.same([await read(0, 5, 10), await read(30, 5, 10)], [NaN, NaN])
    t.equal(sampleAt(30).get('leastLagSeconds.group', 'g'), 30)
  }
})

t.test('a message arrives between two readings: its timestamp counts only if it lies between them', async t => {
  for (const [time, age] of [[2, 28], [-86_400, 15], [86_400, 15]] as const) {
    const { read } = watching(() => time)
    t.same([await read(0, 5, 5), await read(30, 5, 7)], [0, age])
  }
})

t.test('a group keeps up: its lag does not age between readings', async t => {
  const { read, ageAt } = watching(offset => offset)
  await read(100, 97, 100)
  t.same([await read(130, 127, 130), ageAt(150)], [3, 3])
})

t.test('only the marker of a transaction is unread, and later a message follows it', async t => {
  const { read, ageAt } = watching(offset => offset === 5 ? NaN : 50)
  t.same([await read(0, 5, 6), ageAt(20), await read(30, 5, 6), await read(60, 5, 7)], [0, 0, 0, 10])
})

t.test('a group is reset to an earlier offset', async t => {
  const { read } = watching(offset => offset - 1000)
  t.same([await read(0, 900, 1000), await read(30, 0, 1000)], [100, 1030])
})

t.test('more partitions move than one reading may ask about: they take turns', async t => {
  const { read, asked } = watching(offset => offset - 1000, 1500)
  t.same([await read(0, 0, 1000), asked.length], [NaN, 1000])
  t.same([Math.round(await read(30, 100, 1000)), asked.length], [930, 1600])
})

t.test("a group's rate is unknown until it has been read twice", async t => {
  const { read, sampleAt } = watching(() => 0)
  const ratesAt = (second: number): number[] => {
    const { signals } = sampleAt(second)
    return [signals.get('group.messagesOut')!.get('g')!, signals.get('topic.messagesOut')!.get('t')!]
  }
  await read(0, 0, 100)
  t.same(ratesAt(0), [NaN, NaN])
  await read(30, 60, 100)
  t.same(ratesAt(30), [2, 2])
})
