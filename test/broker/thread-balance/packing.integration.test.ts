/** The sequences of events that could break packing, in the model of a broker's threads. */
import t from 'tap'
import { seededRandom } from '../../../src/base/prng.ts'
import { Machine, sizeMax } from './machine.ts'
import type { ClientTraits, Scenario } from './scenario.ts'

interface Shape extends Partial<Omit<Scenario, 'partitions'>> {
  readonly threads: number
  readonly partitions: number
  readonly isReplicated?: boolean
  readonly onlyRemembers?: boolean
  readonly pinned?: readonly number[]
  readonly usesTls?: boolean
}

/** A broker with a core for each thread. Each thread has accepted a client, which writes to all partitions. */
function open (
  { threads, partitions, isReplicated = false, onlyRemembers = false, pinned = [], usesTls = false, ...rest }: Shape
) {
  const ids = Array.from({ length: partitions }, (_, id) => id)
  const machine = new Machine({
    threads,
    cores: threads + 2,
    placement: 'packed',
    socketShare: 0.3,
    moveMsMax: 100,
    lateMsMax: 0,
    partitions: ids.map(id => ({ isPinned: pinned.includes(id), isReplicated, onlyRemembers, bias: 1 })),
    phases: [],
    ...rest
  }, seededRandom(1))
  const clientsOf = (demand: number, used = ids): ClientTraits[] =>
    Array.from({ length: demand === 0 ? 0 : threads }, (_, home) => ({
      home,
      usesTls,
      demand: demand / threads,
      shares: used.map(id => [id, 1 / used.length] as const)
    }))
  /** Returns the reasons of the moves that begin meanwhile. A number is the demand of the usual clients. */
  const run = async (seconds: number, load?: number | ClientTraits[]): Promise<string[]> => {
    const [end, before] = [machine.now + 1000 * seconds, machine.moves.length]
    if (typeof load === 'number' && load > 0 && machine.rate > 0) machine.setDemand(load / threads)
    else if (load !== undefined) {
      machine.begin({ clients: typeof load === 'number' ? clientsOf(load) : load, pauseMs: 0 })
    }
    await machine.runUntil(() => end)
    return machine.moves.slice(before).map(({ reason }) => reason)
  }
  const counts = (): number[] =>
    machine.threads.map((_, index) => machine.partitions.filter(({ thread }) => thread === index).length)
  return { machine, run, clientsOf, counts, used: () => counts().filter(Boolean).length }
}

t.test('an idle broker is saturated: within 10 s it has the rate of one that was spread', async t => {
  for (const [threads, partitions] of [[2, 8], [2, 100], [4, 12], [16, 16], [16, 100], [64, 128]] as const) {
    for (const traits of [{}, { usesTls: true }, { usesTls: true, socketShare: 0.7 }]) {
      const rates: number[] = []
      for (const placement of ['packed', 'spread'] as const) {
        const { machine, run, used } = open({ threads, partitions, placement, ...traits })
        // Plaintext connections follow the partitions to thread 0 meanwhile.
        await run(3, 0.2)
        await run(10, 4 * threads)
        t.equal(used(), threads)
        rates.push(machine.rate)
      }
      t.ok(rates[0]! >= 0.95 * rates[1]!, `${JSON.stringify({ threads, partitions, ...traits, rates })}`)
    }
  }
})

t.test('a burst reaches an idle broker: all cores are in use at most a second later than with all threads', async t => {
  for (const threads of [2, 4, 16, 64]) {
    const results = []
    for (const late of [{}, { startMs: 400 }]) {
      const { machine, run, used } = open({ threads, partitions: 2 * threads, ...late })
      await run(3, 0.2)
      const idleThreads = machine.threads.length
      await run(0.5, 4 * threads)
      while (used() < threads && machine.now < 20_000) await run(0.5)
      const spreadMs = machine.now
      await run(15)
      results.push({ idleThreads, spreadMs, rate: machine.rate })
    }
    const [all, late] = [results[0]!, results[1]!]
    t.equal(late.idleThreads, 1)
    t.ok(late.spreadMs <= all.spreadMs + 1000 && late.rate >= 0.95 * all.rate, JSON.stringify({ threads, all, late }))
  }
})

t.test('a load that cannot be divided starts no thread, and a moment of load starts only one', async t => {
  const lone = open({ threads: 16, partitions: 1, startMs: 400 })
  await lone.run(30, lone.clientsOf(64).slice(0, 1))
  t.equal(lone.machine.threads.length, 1)
  const { machine, run } = open({ threads: 16, partitions: 32, startMs: 400 })
  await run(1.5, 4)
  await run(30, 0)
  t.ok(machine.threads.length <= 2)
})

t.test("one connection's flood stays spread only if that raises its rate, and is tried ever more rarely", async t => {
  for (const usesTls of [false, true]) {
    const flood = async (crossingShare: number) => {
      const opened = open({ threads: 2, partitions: 8, socketShare: 0.7, crossingShare, usesTls })
      await opened.run(60, opened.clientsOf(8).slice(0, 1))
      return opened
    }
    const paying = await flood(0.05)
    t.ok(paying.used() === 2 && paying.machine.rate > 1.05)
    t.same(await paying.run(600), [])

    const { machine, run, used, clientsOf } = await flood(0.4)
    t.ok(machine.moves.length > 0 && used() === 1 && machine.rate > 0.99)
    await run(3540)
    const times = machine.moves.filter(({ reason }) => reason === 'load').map(({ at }) => at)
    t.equal(times.filter((at, index) => at - (times[index - 1] ?? -Infinity) > 60_000).length, 6)
    t.equal(used(), 1)
    await run(10, clientsOf(8))
    t.equal(used(), 2, 'a second client ends the pause')
  }
})

t.test('none of 1,000 equal partitions stands out: they spread over 16 threads within 15 s', async t => {
  const { run, used, counts } = open({ threads: 16, partitions: 1000 })
  await run(600, 0)
  t.equal(used(), 2)
  await run(15, 64)
  t.equal(used(), 16)
  await run(15)
  t.ok(Math.max(...counts()) <= 70, String(counts()))
})

t.test('the machine has fewer cores than threads: only as many threads are used', async t => {
  for (const [cores, expected] of [[1, 1], [1.3, 2], [4, 4]] as const) {
    const { run, used } = open({ threads: 16, partitions: 32, cores })
    await run(30, 20)
    t.equal(used(), expected)
  }
})

t.test('a burst ends: after a calm time, a few partitions at a time move to as many threads as are needed', async t => {
  for (const [demand, expected] of [[0.3, 1], [1.1, 3]] as const) {
    const { machine, run, counts } = open({ threads: 16, partitions: 64 })
    await run(10, 64)
    t.strictSame(await run(14, demand), [])
    await run(90)
    t.equal(counts().findLastIndex(Boolean) + 1, expected)
    const packed = machine.moves.filter(({ reason }) => reason === 'calm')
    t.equal(new Set(packed.map(({ partition }) => partition)).size, packed.length, 'each moves once')
    t.ok(Map.groupBy(packed, ({ at, from }) => `${at} ${from}`).values().every(({ length }) => length <= 8))
    t.strictSame(await run(120), [])
  }
})

t.test('a start spreads the partitions: only those that get work are packed, and not at once', async t => {
  const { run, clientsOf, counts } = open({ threads: 4, partitions: 8, placement: 'restarted', isReplicated: true })
  t.strictSame(await run(600, 0), [])
  t.strictSame(await run(14, clientsOf(0.2, [0, 1, 2, 3])), [], 'the first requests may begin a burst')
  await run(30)
  t.strictSame(counts(), [5, 1, 1, 1])
})

t.test('a partition on the last thread cannot move: the other threads are emptied all the same', async t => {
  const { run, counts } = open({ threads: 4, partitions: 8, placement: 'restarted', pinned: [3] })
  await run(60, 0.2)
  t.strictSame(counts(), [7, 0, 0, 1])
})

t.test('the first thread is busy with a partition that cannot move: nothing is packed onto it', async t => {
  const { run, clientsOf, counts } = open({ threads: 4, partitions: 4, placement: 'restarted', pinned: [0] })
  await run(60, [...clientsOf(0.7, [0]), ...clientsOf(0.1, [1, 2, 3])])
  t.strictSame(counts(), [1, 3, 0, 0])
})

t.test('a partition follows a TLS client away from the first thread: it is not pulled back', async t => {
  for (const placement of ['packed', 'restarted'] as const) {
    const { run, counts } = open({ threads: 4, partitions: 4, placement })
    const client: ClientTraits = { home: 2, usesTls: true, demand: 0.2, shares: [0, 1, 2, 3].map(id => [id, 0.25]) }
    await run(60, [client])
    t.strictSame(counts(), [0, 0, 4, 0])
    t.strictSame([...await run(300, []), ...await run(300, [client])], [])
  }
})

t.test('the load swings each minute for an hour: moves become rare, and every burst is served', async t => {
  for (const usesTls of [false, true]) {
    const { machine, run, used } = open({ threads: 4, partitions: 16, usesTls })
    const moves: number[] = []
    const rates: number[] = []
    for (let swing = 0; swing < 30; swing++) {
      const { length } = await run(10, 16)
      rates.push(machine.rate)
      moves.push(length + (await run(50)).length + (await run(60, 0.2)).length)
    }
    t.equal(Math.max(...moves), moves[0], String(moves))
    t.ok(moves.filter(Boolean).length <= 12, 'most swings move nothing')
    t.ok(Math.min(...rates) >= 0.95 * Math.max(...rates), String(rates))
    await run(3600, 0)
    t.equal(used(), 1)
    await run(10, 16)
    await run(40, 0.2)
    t.equal(used(), 1, 'after a quiet hour, packing is as prompt as at first')
  }
})

t.test('a burst comes every ten minutes: no partition is kept back for having moved often', async t => {
  const { run, counts } = open({ threads: 2, partitions: 4 })
  for (let burst = 0; burst < 8; burst++) {
    await run(5, 8)
    t.strictSame(counts(), [2, 2])
    await run(600, 0.1)
    t.strictSame(counts(), [4, 0])
  }
})

t.test('a light load uses more partitions than a thread holds: they stay on enough threads', async t => {
  const { run, counts } = open({ threads: 3, partitions: 600, placement: 'restarted', isReplicated: true })
  await run(2, 0.1)
  // Packing is not urgent, so these 200 partitions move one at a time.
  await run(240, 0)
  t.equal(counts()[2], 0)
  t.ok(Math.max(...counts()) <= sizeMax)
})

t.test('pending messages pile up on a calm thread: the partitions spread, and do not return while large', async t => {
  const { machine, run, counts } = open({ threads: 4, partitions: 8 })
  const client: ClientTraits = { home: 0, usesTls: true, demand: 0.2, shares: [0, 1, 2, 3].map(id => [id, 0.25]) }
  const resize = (size: number): void => {
    for (const partition of machine.partitions.slice(0, 4)) partition.size = size
  }
  resize(120)
  t.strictSame(await run(30, [client]), [])
  resize(300)
  t.strictSame(await run(300), ['size', 'size', 'size'], 'neither by packing nor by following the client')
  t.strictSame(counts(), [5, 1, 1, 1])
  resize(1)
  await run(60)
  t.strictSame(counts(), [8, 0, 0, 0])
})

t.test('large partitions are packed if they only remember outcomes, and not if they have a backlog', async t => {
  for (const [onlyRemembers, expected] of [[true, [4, 0]], [false, [2, 2]]] as const) {
    const shape = { threads: 2, partitions: 4, placement: 'restarted', isReplicated: true } as const
    const { machine, run, counts } = open({ ...shape, onlyRemembers })
    for (const partition of machine.partitions) partition.size = 33
    await run(60, 0.1)
    t.strictSame(counts(), expected)
  }
})
