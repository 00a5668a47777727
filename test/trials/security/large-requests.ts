/**
 * Sends every API its largest lists and longest names, as a user with rights on its own names only, to a broker that
 * sees a memory limit of 512 MiB. The requests come from the protocol's definitions, so a new API needs no code here.
 */
import { join } from 'node:path'
import type { Test } from 'tap'
import { sizeBroker } from '../../../src/broker/main/sizing.ts'
import { brokerConfig } from '../../../src/config/config.ts'
import { weightLimits } from '../../../src/broker/reactor/thread-budgets.ts'
import type { AnyApi } from '../../../src/protocol/api.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { lengthBytes, readRequestHeader } from '../../../src/protocol/frame.ts'
import { Reader } from '../../../src/protocol/reader.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { requestFrame } from '../../support/raw-client.ts'
import { securityFolder } from '../../security/kit.ts'
import type { Case } from '../../security/rights/case.ts'
import { kafkaCases } from '../../security/rights/kafka-cases.ts'
import { ownCases } from '../../security/rights/own-cases.ts'
import { costlyBatches, topicKinds, unpackedBytes } from './large-requests/batches.ts'
import { layoutsOf, type Shape, shapesOf } from './large-requests/shapes.ts'
import { type Cost, WatchedBroker } from './large-requests/watched-broker.ts'

const mib = 2 ** 20
const { requestMax } = weightLimits({ threads: 3, memoryBytes: 512 * mib })
const machine = { cores: 3, memoryBytes: 512 * mib, limit: 'hard' } as const
const { maxRequestBytes } = sizeBroker(brokerConfig(), () => false, machine).config
const prefixes = { own: 'a-inside', foreign: 'a-outside' }

/** The limits that docs/security/threat-model.md states. */
const memoryMax = (requestBytes: number): number =>
  Math.min(48 * mib + 100 * requestBytes, 128 * mib + 3 * requestBytes)
const stallMsMax = 1500

const inMib = (bytes: number): string => `${(bytes / mib).toFixed(1)} MiB`

interface Options {
  /** A short round tries a seventh of the sizes, in the shapes that show growth which is not linear. */
  readonly isShort: boolean
  /** Selects requests by their titles. */
  readonly only?: string | undefined
  /** Another checkout, whose broker gets the requests. */
  readonly root?: string | undefined
}

interface Attempt {
  readonly title: string
  readonly one: Case
  readonly api: AnyApi
  readonly version: number
  readonly shape: Shape
}

/** Takes the first case for each layout of an API, and for each type of resource that the API can name. */
function attemptsOf (cases: readonly Case[], isShort: boolean): Attempt[] {
  const attempts = new Map<string, Attempt>()
  for (const one of cases) {
    const api: AnyApi = apis[one.api]
    const type = 'resources' in api.request || 'keyType' in api.request ? ` for ${one.each ?? 'Cluster'}` : ''
    for (const version of layoutsOf(api, one.versions ?? api.versions)) {
      for (const shape of shapesOf(api, version, prefixes)) {
        if (isShort && !(['long field', 'product'].includes(shape.kind) && shape.title.includes('distinct'))) continue
        const title = `${api.name} ${version}${type}, ${shape.kind}: ${shape.title}`
        if (!attempts.has(title)) attempts.set(title, { title, one, api, version, shape })
      }
    }
  }
  return [...attempts.values()]
}

function loadOf (frame: Buffer): number {
  const reader = new Reader().reset(frame, lengthBytes, frame.length)
  readRequestHeader(reader).codec!.readRequest(reader)
  return reader.weight / requestMax
}

/** Returns the frame of the attempt that comes closest to `share` of the protocol's limits and `max_request_bytes`. */
async function frameOf (
  { one, api, version, shape }: Attempt,
  { scene }: WatchedBroker,
  share: number
): Promise<Buffer> {
  const inside = await one.prepare?.(scene, 0) ?? scene.inside
  const facts = { ...inside, version, listed: [inside], producer: scene.producer, nodeId: scene.nodeId }
  const valid = { ...one.request(facts), maxWaitMs: 0 }
  const frameWith = (count: number): Buffer => requestFrame(api, version, shape.build(valid, count))
  const sizeOf = (frame: Buffer): number => Math.max(loadOf(frame), frame.length / maxRequestBytes)
  let count = 100
  let frame = frameWith(count)
  if (shape.kind === 'large number') return frame
  // The parts that do not grow make the first estimate too low.
  for (const step of [share / 10, share]) {
    frame = frameWith(count = Math.max(1, Math.floor(count * step / sizeOf(frame))))
  }
  return frame
}

/** Runs requests against one broker after another, and notes what exceeds the limits. */
class Round {
  readonly problems: string[] = []
  readonly results: Array<Cost & { readonly title: string, readonly bytes: number }> = []
  broker!: WatchedBroker
  readonly #start: () => Promise<WatchedBroker>
  readonly #isShort: boolean

  constructor (start: () => Promise<WatchedBroker>, isShort: boolean) {
    this.#start = start
    this.#isShort = isShort
  }

  async restart (): Promise<void> {
    await this.broker?.stop()
    this.broker = await this.#start()
  }

  async send (
    title: string,
    frame: Buffer,
    { connections = 1, depth = 1, grownMax = memoryMax(frame.length) } = {}
  ): Promise<void> {
    const cost = await this.broker.measure(frame, connections, depth)
    const { outcome, peakBytes, grownBytes, stallMs, hasMadeTopics } = cost
    const line = `${title}: ${inMib(frame.length)} ${outcome}, memory +${inMib(grownBytes)} to ${inMib(peakBytes)}, ` +
      `stall ${stallMs} ms`
    if (!this.#isShort) console.log(`# ${line}`)
    // New partitions are no part of a request's memory, and the broker admits only as many as fit.
    const isTooLarge = peakBytes > 512 * mib || (grownBytes > grownMax && !hasMadeTopics)
    const isTooSlow = !this.#isShort && connections === 1 && stallMs > stallMsMax
    if (outcome === 'crashed' || outcome === 'unanswered' || isTooLarge || isTooSlow) this.problems.push(line)
    if (!hasMadeTopics) this.results.push({ ...cost, title, bytes: frame.length })
    if (outcome === 'crashed' || hasMadeTopics) await this.restart()
  }

  /** Restarts a broker that has grown, because the next request could hide in memory that the process has kept. */
  async freshen (): Promise<void> {
    if (this.broker.process.rssBytes > this.broker.idleBytes + 100 * mib) await this.restart()
  }

  worst (count: number, by: (result: Round['results'][number]) => number): Round['results'] {
    return this.results.toSorted((a, b) => by(b) - by(a)).slice(0, count)
  }
}

export async function largeRequests (t: Test, { isShort, only = '', root }: Options): Promise<void> {
  const folder = await securityFolder(t)
  const data = await temporaryFolder(t)
  let starts = 0
  const round = new Round(async () => await WatchedBroker.start(folder, join(data, `${starts++}`), root), isShort)
  await round.restart()
  t.teardown(async () => await round.broker.stop())
  const isSelected = (title: string): boolean => new RegExp(only).test(title)
  const attempts = attemptsOf([...kafkaCases, ...ownCases], isShort).filter(({ title }) => isSelected(title))
  const share = isShort ? 0.15 : 0.97

  for (const attempt of attempts) {
    await round.send(attempt.title, await frameOf(attempt, round.broker, share))
    await round.freshen()
  }
  t.same(round.problems.splice(0), [], `${attempts.length} requests, one at a time`)

  // One broker takes all of these, so that what it keeps of each adds up.
  const costliest = (ofBytes: boolean): Round['results'] =>
    round.worst(isShort ? 1 : 8, one => one.title.includes('large bytes') === ofBytes ? one.grownBytes : 0)
  for (const { title } of new Set([...costliest(false), ...isShort ? [] : costliest(true)])) {
    const frame = await frameOf(attempts.find(one => one.title === title)!, round.broker, share)
    await round.send(`${title}, 12 at once`, frame, { connections: 6, depth: 2, grownMax: Infinity })
  }
  t.same(round.problems.splice(0), [], 'the costliest requests, several at once')

  if (isShort) return
  for (const [kind, build] of Object.entries(costlyBatches)) {
    const records = build()
    for (const [topicKind, config] of Object.entries(topicKinds)) {
      const title = `produce to a ${topicKind} topic, batches of ${kind}`
      if (!isSelected(title)) continue
      await round.freshen()
      const name = `${prefixes.own}-${round.results.length}`
      await round.broker.createTopic(name, config)
      const partitions = new Array(Math.min(1000, Math.floor(0.97 * maxRequestBytes / records.length))).fill({
        index: 0,
        records
      })
      const frame = requestFrame(apis.produce, 9, { acks: 1, timeoutMs: 30_000, topics: [{ name, partitions }] })
      await round.send(title, frame, { grownMax: memoryMax(frame.length + unpackedBytes) })
    }
  }
  t.same(round.problems.splice(0), [], 'compressed batches')
  for (const field of ['peakBytes', 'grownBytes', 'stallMs'] as const) {
    for (const result of round.worst(3, one => one[field])) t.comment(`${field} ${result[field]}: ${result.title}`)
  }
}
