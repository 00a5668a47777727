/**
 * One producer draws eight partitions to one of four threads, and then six producers overload that thread. With a free
 * core the partitions must spread and then stay; without one they must not move. Every message is stored exactly once.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../../src/client/index.ts'
import { startOwnBroker } from '../../system/kafka-clients/own-broker.ts'
import { until } from '../../support/until.ts'
import { pinToOneCore, quotaOfOneCore } from './one-core.ts'
import { clients, partitions, topic } from './producers.ts'

const spreadMsMax = 10_000
const pollMs = 250
/** The count of free cores that the broker is given on each machine. On the last two it counts them itself. */
export const machines = { free: '1', full: '0', quota: '', affinity: '' }

export interface TrialOptions {
  readonly client: keyof typeof clients
  readonly machine: keyof typeof machines
  /** For how long nothing may move after the first ten seconds. Without it, the trial asserts nothing about time. */
  readonly steadyMs?: number
}

/** Returns a line that says what happened. @throws AssertionError */
export async function runTrial ({ client, machine, steadyMs }: TrialOptions): Promise<string> {
  await using stack = new AsyncDisposableStack()
  const folder = stack.adopt(mkdtempSync(join(tmpdir(), 'ringmq-balance-')), path => rmSync(path, { recursive: true }))
  const limit = machine === 'quota' ? quotaOfOneCore(stack) : machine === 'affinity' ? pinToOneCore : undefined
  process.env.FREE_CORES = machines[machine]
  const slowCores = ['--import', join(import.meta.dirname, 'slow-cores.ts')]
  const { address, pid, stop } = await startOwnBroker(folder, [
    '--threads',
    '4',
    '--thread-placement',
    'spread',
    '--log-flush',
    'os'
  ], slowCores)
  stack.defer(stop)
  limit?.(pid)
  const ringmq = stack.use(new RingMQ({ brokers: address }))
  await ringmq.admin().createTopic({ name: topic, partitions })
  const producers = stack.adopt(await clients[client](address), async producers => {
    await producers.stop()
  })

  let view = await look(address)
  let movedAt = 0
  const lookUntil = async (holds: () => boolean, what: string): Promise<void> =>
    await until(async () => {
      await sleep(pollMs)
      const { moves } = view
      view = await look(address)
      if (view.moves !== moves) movedAt = view.at
      return holds()
    }, what)
  producers.grow(1, 0, 1)
  await lookUntil(() => view.partitions.includes(partitions), 'one thread has all partitions')
  producers.grow(6, 1000, 3)
  const start = performance.now()
  if (machine === 'free') await lookUntil(() => view.shed > 0 && isSpread(view), 'the partitions have spread')
  else await lookUntil(() => view.loads.some(isBusy), 'a thread is busy')
  const tookMs = view.at - start
  let steady = ''
  if (steadyMs !== undefined) {
    assert.ok(tookMs <= spreadMsMax, `it took ${tookMs} ms`)
    await lookUntil(() => view.at >= start + spreadMsMax, 'the time to spread is over')
    const first = view
    while (view.at < first.at + steadyMs) {
      await sleep(1000)
      view = await look(address)
      // Without a free core, slow connections may still be on their way to the partitions.
      const counted = machine === 'free' ? 'moves' : 'partitionMoves'
      assert.equal(view[counted], first[counted], `something has moved: ${JSON.stringify([first, view])}`)
    }
    assert.equal(isSpread(view), machine === 'free', JSON.stringify(view))
    const rate = Math.round(1000 * (view.records - first.records) / (view.at - first.at))
    steady = `, no move for ${steadyMs / 1000} s at ${rate} messages/s`
  }
  const rounds = await producers.stop()
  assert.equal(view.shed > 0, machine === 'free', 'partitions move for load only if a core is free')
  const log = readFileSync(join(folder, 'broker.log'), 'utf8')
  assert.equal(/"moves":\{"events-\d":\d.*thread is overloaded/.test(log), machine === 'free', log)
  assert.doesNotMatch(log, /cannot move|"level":"error"/)
  const messages = sum(rounds) * partitions
  assert.equal((await look(address)).records, messages, 'each message is appended once')
  await checkOrder(ringmq, messages)
  const movedS = Math.max(0, movedAt - start) / 1000
  return `${machine === 'free' ? 'spread' : 'gathered'} with the last move after ${movedS.toFixed(1)} s, ` +
    `${view.shed} given away, ` +
    `partitions ${view.partitions.join(' ')}, loads ${view.loads.map(load => load.toFixed(2)).join(' ')}${steady}, ` +
    `${messages} messages in order`
}

/** Reads what an operator sees. */
async function look (address: string) {
  const page = await (await fetch(`http://${address}/metrics`)).text()
  const values = (name: string): number[] =>
    Array.from(page.matchAll(new RegExp(`^ringmq_${name} (\\S+)$`, 'gm')), ([, value]) => Number(value))
  const byThread = (name: string): number[] => values(`thread_${name}\\{thread="\\d+"\\}`)
  return {
    at: performance.now(),
    partitions: byThread('partitions'),
    loads: byThread('event_loop_utilization_ratio'),
    shed: sum(byThread('partitions_shed_total')),
    moves: sum(values('(?:partition|connection)_moves_total')),
    partitionMoves: sum(values('partition_moves_total')),
    records: sum(values('appended_records_total'))
  }
}

const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)
const isBusy = (load: number): boolean => load > 0.8

/** Whether each thread has a partition, and no busy thread has several while another thread is mostly idle. */
function isSpread ({ loads, partitions }: { loads: number[], partitions: number[] }): boolean {
  const isCrowded = loads.some((load, thread) => isBusy(load) && partitions[thread]! > 1)
  return !partitions.includes(0) && !(isCrowded && loads.some(load => load < 0.4))
}

async function checkOrder (ringmq: RingMQ, messages: number): Promise<void> {
  const next = new Map<string, number>()
  for await (const { partition, value } of ringmq.reader({ topic })) {
    const [id, round] = String(value).split(' ', 2)
    const stream = `producer ${id} in partition ${partition}`
    assert.equal(Number(round), next.get(stream) ?? 0, stream)
    next.set(stream, Number(round) + 1)
    if (--messages === 0) return
  }
}
