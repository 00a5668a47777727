/** When a connection moves, and when a thread takes or returns one. */
import t from 'tap'
import type { ActorId } from '../../../../src/base/ids.ts'
import { Affinity, itineraryFrom, scattered } from '../../../../src/net/kafka/moves/affinity.ts'
import { destinationOf } from '../../../../src/net/kafka/moves/destination.ts'
import { type LoadSample, ThreadLoad } from '../../../../src/runtime/threads/thread-load.ts'

const open = (home = 0): Affinity => new Affinity(itineraryFrom(home), actor => actor, 0)

/** Runs one window, in which request `i` goes to the threads `threadsOf(i)`. */
function runWindow (affinity: Affinity, threadsOf: (i: number) => number[], now = 0): number | undefined {
  let chosen: number | undefined
  for (let i = 0; i < 32; i++) {
    for (const thread of threadsOf(i)) affinity.count(thread as ActorId)
    chosen = affinity.choose(now)
  }
  return chosen
}

t.test('a connection chooses the thread that gets nearly all of its requests', async t => {
  t.equal(runWindow(open(), () => [2]), 2)
  t.equal(runWindow(open(), i => [i < 3 ? 1 : 2]), 2)
  t.equal(runWindow(open(), i => [i % 4 === 0 ? 1 : 2]), scattered)
  t.equal(runWindow(open(), () => [1, 2, 2]), scattered, 'each request fans out')
  t.equal(runWindow(open(), i => i === 0 ? [2] : []), scattered, 'most requests need no actor')
  t.equal(runWindow(open(), () => [2], 16_000), undefined, 'it only polls')
})

t.test('it stays twice as long after each attempt, up to about a minute', async t => {
  const affinity = open()
  let now = 0
  const stays = Array.from({ length: 8 }, () => {
    const start = now
    affinity.extendStay(now)
    while (runWindow(affinity, () => [1], now) === undefined) now += 500
    return (now - start) / 1000
  })
  t.strictSame(stays, [1, 2, 4, 8, 16, 32, 64, 64])
})

/** Returns for each second whether the thread is overloaded, and how many of its guests it returns. */
function run (seconds: number, sample: LoadSample, idleCores: number, guests = 32, home = 0.2, wanted = 0): string[] {
  const load = new ThreadLoad(() => idleCores)
  const others = { thread: 0, utilizationOf: () => home, isOverloaded: () => false }
  return Array.from({ length: seconds }, () => {
    load.measure(sample, guests)
    const returns =
      Array.from({ length: guests }, () => destinationOf(load, open(1), wanted, others, 0) === 1).filter(Boolean).length
    guests -= returns
    return load.isOverloaded ? `returns ${returns}` : 'takes'
  })
}

t.test('a thread returns guests only if that can raise the throughput', async t => {
  const queued = { utilization: 1, turnMs: 1 }
  t.strictSame(run(4, queued, 1), ['takes', 'returns 8', 'returns 0', 'returns 6'])
  t.equal(run(2, { utilization: 0.7, turnMs: 1 }, 1)[1], 'takes', 'it has time')
  t.equal(run(2, { utilization: 1, turnMs: 0.1 }, 1)[1], 'takes', 'requests hardly wait')
  t.equal(run(2, queued, 0)[1], 'takes', 'the machine is saturated')
  t.equal(run(2, queued, 0.3)[1], 'returns 0', 'no core is free')
  t.equal(run(2, { utilization: 0.9, turnMs: 1 }, 1)[1], 'returns 0', 'it keeps up')
  t.equal(run(2, queued, 1, 32, 0.7)[1], 'returns 0', 'their own thread is busy')
  t.equal(run(2, queued, 1, 3)[1], 'returns 0', 'a few always stay')
  t.equal(run(2, queued, 1, 3, 0.2, scattered)[1], 'returns 3', 'unless their partitions have left')
  t.equal(run(2, queued, 0.3, 3, 0.2, scattered)[1], 'returns 0', 'which also needs a free core')
})

t.test('a part of a core is enough to undo packing, unless the thread itself waits for one', async t => {
  const spareCores = (idleCores: number, starvedShare: number): number => {
    const load = new ThreadLoad(() => idleCores, () => starvedShare)
    for (let second = 0; second < 2; second++) load.measure({ utilization: 1, turnMs: 1 }, 0)
    return load.spareCores
  }
  t.equal(spareCores(0.3, 0.1), 1, 'a client takes most of the second core')
  t.equal(spareCores(0.3, 0.4), 0, 'several brokers share the cores')
  t.equal(spareCores(0.05, 0), 0)
  t.equal(spareCores(6.5, 0), 7)
})

t.test('without idle time, a saturated thread that hardly waits for a core undoes packing', async t => {
  const spareCores = ({ waits = [0.02, 0.02, 0.02], utilization = 1, cores = 8 }): number => {
    const shares = [0, ...waits]
    const load = new ThreadLoad(() => 0, () => shares.shift()!, () => cores)
    while (shares.length > 0) load.measure({ utilization, turnMs: 1 }, 0)
    return load.spareCores
  }
  t.equal(spareCores({}), 8 - 1, 'the other programs yield')
  t.equal(spareCores({ waits: [0.3, 0.3, 0.3] }), 0, 'they compete')
  t.equal(spareCores({ waits: [0.02, 0.02, 0.3, 0.02] }), 0, 'they compete now and then')
  t.equal(spareCores({ utilization: 0.9 }), 0, 'the thread keeps up')
  t.equal(spareCores({ cores: 1 }), 0, 'the process has no other core')
})

t.test('a guest whose packed partitions have spread returns to an active thread without a free core', async t => {
  const destination = (activeThreads: number, own: number, wanted = scattered): number | undefined => {
    const load = new ThreadLoad(() => 0)
    load.measure({ utilization: own, turnMs: 1 }, 1, activeThreads)
    const utilizationOf = (thread: number): number => thread === 0 ? own : 0.55
    return destinationOf(load, open(1), wanted, { thread: 0, utilizationOf, isOverloaded: () => false }, 0)
  }
  t.equal(destination(2, 1), 1)
  t.equal(destination(1, 1), undefined, 'the partitions are still packed')
  t.equal(destination(2, 0.7), undefined, 'this thread has time')
  t.equal(destination(2, 1, 0), undefined, 'its own partitions have stayed')
})

t.test('a guest that was returned comes back only once both threads are calm while it works', async t => {
  const [guest, host, home] = [open(1), new ThreadLoad(() => 1), new ThreadLoad(() => 1)]
  const seenFrom = (thread: number, load: number) => ({ thread, utilizationOf: () => load, isOverloaded: () => false })
  for (let second = 0; second < 2; second++) host.measure({ utilization: 1, turnMs: 1 }, 4)
  t.equal(destinationOf(host, guest, 0, seenFrom(0, 0), 0), 1)
  const leavesAt = (wanted: number, load: number, first: number): number | undefined =>
    Array.from({ length: 10 }, (_, i) => first + i)
      .find(second => destinationOf(home, guest, wanted, seenFrom(1, load), 1000 * second) === wanted)
  t.equal(leavesAt(0, 0.3, 0), undefined)
  t.equal(leavesAt(0, 0.2, 30), 35)
  t.equal(leavesAt(2, 0.3, 40), 40, 'it follows its partition to a third thread at once')
})
