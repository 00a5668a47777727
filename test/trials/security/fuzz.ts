/**
 * Sends mutated inputs to every port of a secured broker, before and after a login. The broker must not crash, admit
 * a stranger, or grow. The seed fixes each connection's mutations, but not keys, nonces or the order of connections.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { until } from '../../support/until.ts'
import { Dice } from './fuzz/dice.ts'
import { type Kind, kindsFor } from './fuzz/kinds.ts'
import { guardedState, privateText, startTarget } from './fuzz/target.ts'
import { Wire } from './fuzz/wire.ts'
import { cpuSeconds, metricIn } from './stage.ts'

export interface FuzzOptions {
  readonly isShort: boolean
  readonly inputs: number
  readonly seed: number
}

/** A rejected login takes 100 ms, so many connections work at once. They stay far below the limits for strangers. */
const connectionsAtOnce = 64
const memorySamples = 20
/** Heaps and caches fill during the first half. In the second half, the resident memory may grow by this factor. */
const growthMax = 1.1

class Tally {
  readonly kind: Kind
  readonly due: number
  readonly outcomes = new Map<string, number>()
  read = 0
  opened = 0
  closed = 0

  constructor (kind: Kind, due: number) {
    this.kind = kind
    this.due = due
  }

  /** The share that is done when the open connections have ended. A kind's first connection runs alone. */
  get progress (): number {
    if (this.closed === 0) return this.opened === 0 ? 0 : 1
    // A kind whose inputs the broker does not read must end too.
    return this.opened > 100 + 2 * this.due ? 1 : this.read * this.opened / this.closed / this.due
  }
}

export async function fuzz (t: Test, { isShort, inputs, seed }: FuzzOptions): Promise<void> {
  const target = await startTarget(t)
  const broker = target.cluster.nodes[0]!.process!
  const kinds = await kindsFor(target, seed)
  const shares = kinds.reduce((sum, { share }) => sum + share, 0)
  const tallies = kinds.map(kind => new Tally(kind, Math.ceil(inputs * kind.share / shares)))
  const total = (): number => tallies.reduce((sum, { read }) => sum + read, 0)
  const stateBefore = await guardedState(target)
  const pageBefore = await target.metrics()
  const cpuBefore = cpuSeconds(target.cluster)
  const entries: string[] = []
  const unanswered: string[] = []
  const memoryMiB: number[] = []
  let logins = 0
  let hasExited = false
  broker.exited.then(() => {
    hasExited = true
  }, () => {})

  const connection = async (tally: Tally): Promise<void> => {
    const number = tally.opened++
    const wires: Wire[] = []
    const entered = (how: string): unknown => entries.push(`${tally.kind.name}, connection ${number}: ${how}`)
    await tally.kind.run({
      dice: new Dice(Math.imul(seed, 0x9e3779b1) + number * kinds.length + tallies.indexOf(tally)),
      open: async (port, tls) => {
        const socket = await target.open(port)
        wires.push(new Wire(tls === undefined ? socket : await target.secure(socket, tls)))
        return wires.at(-1)!
      },
      count: (outcome, count = 1) => {
        tally.read += count
        tally.outcomes.set(outcome, (tally.outcomes.get(outcome) ?? 0) + count)
      },
      entered,
      logsIn: () => logins++
    }).catch((error: NodeJS.ErrnoException) => {
      // An overloaded broker may close a connection before its handshake.
      if (error.code !== 'ECONNRESET' && !hasExited) throw error
    })
    for (const wire of wires) {
      if (wire.received.includes(privateText)) entered('a response has the private text')
      if (wire.isAbandoned) {
        const input = Buffer.from(wire.unanswered ?? []).toString('hex', 0, 100)
        unanswered.push(`${tally.kind.name}, connection ${number}: ${input}`)
      }
      wire.socket.destroy()
    }
    tally.closed++
    if (!hasExited && total() >= (memoryMiB.length + 1) * inputs / memorySamples) {
      memoryMiB.push(Math.round(broker.rssBytes / 2 ** 20))
    }
  }
  // The kind that lags most goes next, so that the mix is the same throughout.
  const next = (): Tally | undefined =>
    hasExited ? undefined : tallies.filter(({ progress }) => progress < 1).sort((a, b) => a.progress - b.progress)[0]
  const work = async (): Promise<void> => {
    await until(() => next() !== undefined || tallies.every(({ closed }) => closed > 0) || hasExited)
    for (let tally; (tally = next()) !== undefined;) await connection(tally)
  }
  await Promise.all(Array.from({ length: connectionsAtOnce }, work))
  if (hasExited) throw target.cluster.withLogs(new Error('the broker has ended'))

  const page = await target.metrics()
  const grown = (name: string): number => metricIn(page, name) - metricIn(pageBefore, name)
  for (const { kind, read, opened, outcomes } of tallies) {
    const parts = [...outcomes].sort().map(([outcome, count]) => `${outcome}: ${count}`).join(', ')
    t.comment(`${kind.name}: ${read} inputs (${parts}) on ${opened} connections`)
  }
  t.comment(`seed ${seed}: ${total()} inputs in ${Math.round(cpuSeconds(target.cluster) - cpuBefore)} CPU-seconds`)
  const counters = ['requests_total', 'malformed_frames_total', 'logins_total', 'tls_rejections_total']
  t.comment(`the broker has counted: ${counters.map(name => `${name} ${grown(name)}`).join(', ')}`)
  t.comment(`resident MiB: ${memoryMiB.join(' ')}`)

  t.same(tallies.filter(({ read, due }) => read < due).map(({ kind }) => kind.name), [], 'all inputs were read')
  for (const name of ['actor_restarts_total', 'thread_restarts_total', 'errors_total{class="defect"}']) {
    t.equal(metricIn(page, name), 0, name)
  }
  const log = readFileSync(join(target.logDir, 'ringmq.log'), 'utf8') + broker.errors
  t.match(log, '"level":"warn"', 'the log has the rejections')
  t.same(log.split('\n').filter(line => /"level":"(error|fatal)"/.test(line)).slice(0, 5), [], 'no error is logged')
  t.same(entries.slice(0, 10), [], 'nothing was served without a login or a right')
  t.ok(grown('logins_total{outcome="accepted"}') <= logins, 'only valid credentials were accepted')
  t.same(await guardedState(target), stateBefore, 'nothing has changed without a right')
  await until(async () => metricIn(await target.metrics(), 'connections') <= 1, 'all connections are closed')
  // The remaining checks need a machine that is not overloaded.
  if (isShort) return
  t.same(unanswered.slice(0, 10), [], 'every input got a response, or its connection was closed')
  const peak = (from: number, to: number): number => Math.max(...memoryMiB.slice(from, to))
  t.ok(peak(memorySamples / 2, Infinity) <= growthMax * peak(0, memorySamples / 2), 'memory stays flat')
}
