/**
 * Requests arrive at threads that have a core each, in virtual time. A thread takes all that has arrived in one turn,
 * so a busy one shares its turns and writes among many requests, as a real one does.
 *
 * ```
 *  client --> the connection's thread --hop--> the partition's thread
 *     ^--------------- answer <----------hop--------'
 * ```
 */
import { Heap, type HeapItem } from '../../src/base/collections/heap.ts'
import { seededRandom } from '../../src/base/prng.ts'
import type { Costs } from './costs.ts'

export interface Arrivals {
  readonly threads: number
  /** Clients connect to their partition's thread; else the kernel picks any. */
  readonly addresses: boolean
  /** Each has one partition and one request under way. */
  readonly connectionsPerThread: number
  readonly partitionsPerThread: number
  /** From an answer to the next request, on average: the network and the client. */
  readonly roundTripUs: number
  readonly requestsPerThread: number
  readonly seed: number
}

export interface Prediction {
  readonly requestsPerSecond: number
  /** For each request. */
  readonly cpuUs: number
}

interface Thread {
  /** What its next turn takes. */
  inbox: Connection[]
  isAwake: boolean
}

interface Connection {
  readonly gateway: Thread
  readonly home: Thread
  readonly partition: number
  /** What its request waits for. */
  step: 'read' | 'append' | 'answer'
}

interface Event extends HeapItem {
  readonly happen: () => void
}

export function simulate (arrivals: Arrivals, costs: Costs): Prediction {
  const { addresses, connectionsPerThread, partitionsPerThread, roundTripUs, requestsPerThread, seed } = arrivals
  const random = seededRandom(seed)
  const threads = Array.from({ length: arrivals.threads }, (): Thread => ({ inbox: [], isAwake: false }))
  const events = new Heap<Event>()
  let [nowUs, cpuUs, responded, planned] = [0, 0, 0, 0]

  const after = (us: number, happen: () => void): void =>
    events.add({ id: planned++, rank: nowUs + us, place: 0, happen })

  function sendNext (connection: Connection): void {
    connection.step = 'read'
    after(-roundTripUs * Math.log(1 - random.next()), () => deliver(connection.gateway, connection))
  }

  function deliver (thread: Thread, connection: Connection): void {
    thread.inbox.push(connection)
    if (thread.isAwake) return
    thread.isAwake = true
    after(0, () => runTurn(thread))
  }

  function runTurn (thread: Thread): void {
    const taken = thread.inbox
    thread.inbox = []
    thread.isAwake = taken.length > 0
    if (!thread.isAwake) return
    const us = costOfTurn(thread, taken, costs) + costs.link * (threads.length - 1)
    cpuUs += us
    after(us, () => {
      for (const connection of taken) passOn(thread, connection)
      runTurn(thread)
    })
  }

  function passOn (thread: Thread, connection: Connection): void {
    const next = nextThread(thread, connection)
    if (next === undefined) {
      responded++
      return sendNext(connection)
    }
    connection.step = next === connection.home ? 'append' : 'answer'
    deliver(next, connection)
  }

  for (let index = 0; index < threads.length * connectionsPerThread; index++) {
    const partition = index % (threads.length * partitionsPerThread)
    const home = threads[partition % threads.length]!
    sendNext({
      gateway: addresses ? home : threads[Math.floor(random.next() * threads.length)]!,
      home,
      partition,
      step: 'read'
    })
  }
  for (let event = events.first!; responded < threads.length * requestsPerThread; event = events.first!) {
    events.remove(event)
    nowUs = event.rank
    event.happen()
  }
  return { requestsPerSecond: responded / nowUs * 1e6, cpuUs: cpuUs / responded }
}

/** Undefined: the client gets its answer. */
function nextThread (thread: Thread, { gateway, home, step }: Connection): Thread | undefined {
  if (step === 'read' && home !== thread) return home
  return step === 'append' ? gateway : undefined
}

function costOfTurn (thread: Thread, taken: readonly Connection[], { request, write, turn, hop, bell }: Costs): number {
  const written = new Set<number>()
  const woken = new Set<Thread>()
  let us = turn
  for (const connection of taken) {
    if (connection.step === 'read') us += request
    if (connection.home === thread) written.add(connection.partition)
    const next = nextThread(thread, connection)
    if (next !== undefined) us += hop / 2
    if (next?.isAwake === false) woken.add(next)
  }
  return us + written.size * write + woken.size * bell
}
