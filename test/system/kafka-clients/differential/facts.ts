/** What a system tells clients about a topic, in words that do not depend on gaps between messages. */
import { ErrorCode, errorName } from '../../../../src/protocol/domain/error-code.ts'
import { isUnsent, listRecords, Reading } from './reading.ts'
import type { Isolation } from './requests.ts'
import { farBeyond, type Topic } from './topic.ts'

export interface Fact {
  /** Differences are counted by it. */
  readonly kind: string
  /** Which of that kind. All positions in one gap have the same subject, so each must match Kafka's one position. */
  readonly subject?: string
  readonly value: string
}

export interface Difference {
  readonly kind: string
  readonly subject: string
  readonly kafka: string
  readonly ringmq: string
}

const isolations = ['uncommitted', 'committed'] as const
const shortWaitMs = 200
const longWaitMs = 30_000

export function differencesOf (kafka: readonly Fact[], ringmq: readonly Fact[]): Difference[] {
  const keyOf = ({ kind, subject }: Fact): string => `${kind} ${subject}`
  const [theirs, ours] = [Map.groupBy(kafka, keyOf), Map.groupBy(ringmq, keyOf)]
  const valueOf = (facts?: Fact[]): string =>
    facts === undefined ? 'missing' : [...new Set(facts.map(({ value }) => value))].join(' or ')
  return Array.from(new Map([...theirs, ...ours]), ([key, [fact]]) => ({
    kind: fact!.kind,
    subject: fact!.subject ?? '',
    kafka: valueOf(theirs.get(key)),
    ringmq: valueOf(ours.get(key))
  })).filter(({ kafka, ringmq }) => kafka !== ringmq)
}

export async function leaderFacts (topic: Topic): Promise<Fact[]> {
  const facts: Fact[] = []
  for (const isolation of isolations) {
    facts.push(...await offsetFacts(topic, isolation), ...await fetchFacts(topic, topic.requests.leader, isolation))
  }
  // The end of the current epoch becomes a position only for later fetches. It is the end of the log, where no consumer
  // can stand while the last entry of a move is uncommitted.
  return [...facts, ...await epochFacts(topic)]
}

/**
 * What may take a moment to become right: followers lag, a slow response looks like a wait, and a leader rejects a
 * position beyond its end only once it is sure that it still leads.
 */
export async function laterFacts (topic: Topic): Promise<Fact[]> {
  const { requests, ledger } = topic
  const facts: Fact[] = []
  for (const isolation of isolations) {
    const followers = requests.replicas.slice(1).map(async broker => await fetchFacts(topic, broker, isolation))
    facts.push(...(await Promise.all(followers)).flat(), ...await waitingFacts(topic, isolation))
  }
  const { errorCode } = await requests.fetch(ledger.end + farBeyond)
  return [...facts, { kind: 'fetch beyond the end', value: errorName(errorCode) }]
}

async function offsetFacts (topic: Topic, isolation: Isolation): Promise<Fact[]> {
  const { requests, ledger, compactedEnd } = topic
  const bound = async (kind: string, timestamp: number): Promise<Fact> => {
    const { offset, leaderEpoch } = await requests.listOffset(timestamp, isolation)
    ledger.noteEpoch(leaderEpoch, offset)
    return { kind, subject: isolation, value: ledger.name(offset) }
  }
  const search = async (subject: string, timestamp: number): Promise<Fact> => {
    const offset = await messageAt(topic, timestamp, isolation)
    return {
      kind: 'offset for a time',
      subject: `${isolation}, ${subject}`,
      value: offset < 0 ? 'none' : ledger.nameRecord(offset)
    }
  }
  const messages = ledger.entries.filter(({ offset, timestamp }) => offset >= compactedEnd && timestamp !== undefined)
  return await Promise.all([
    bound('start offset', -2),
    bound(isolation === 'committed' ? 'last stable offset' : 'end offset', -1),
    ...compactedEnd === 0 ? [search('1970', 0)] : [],
    ...messages.slice(-1).flatMap((
      { timestamp }
    ) => [search('of the last message', timestamp!), search('after it', timestamp! + 1)])
  ])
}

/** RingMQ must find the first message at or after a time. Where Kafka finds a marker, the next message counts. */
async function messageAt (topic: Topic, timestamp: number, isolation: Isolation): Promise<number> {
  const { requests, ledger } = topic
  const { offset } = await requests.listOffset(timestamp, isolation)
  if (requests.brokers.name !== 'Kafka' || offset < 0 || ledger.at(offset)!.timestamp !== undefined) return offset
  topic.markersFound++
  const { offset: end } = await requests.listOffset(-1, isolation)
  return ledger.entries.slice(offset, end).find(entry => entry.timestamp !== undefined)?.offset ?? -1
}

/** The systems count epochs differently, so only the consequence is compared: whether a consumer must go back. */
async function epochFacts ({ requests, ledger }: Topic): Promise<Fact[]> {
  const { offset: start } = await requests.listOffset(-2)
  const truncated: string[] = []
  const diverged: string[] = []
  await Promise.all(
    [...ledger.epochs].filter(([, position]) => position >= start).map(async ([epoch, position]) => {
      const end = await requests.epochEnd(epoch)
      // Naming the epoch's end also makes it a position to fetch from.
      const claim = `epoch ${epoch} at ${ledger.name(position)} ends at ${ledger.name(end)}`
      if (end < position) truncated.push(claim)
      const { divergingEpoch } = await requests.fetch(position, { lastFetchedEpoch: epoch })
      if (divergingEpoch !== null && divergingEpoch.endOffset < position) diverged.push(claim)
    })
  )
  return [
    { kind: 'truncation by OffsetForLeaderEpoch', value: truncated.join() },
    { kind: 'truncation by a diverging epoch', value: diverged.join() }
  ]
}

async function fetchFacts (topic: Topic, broker: number, isolation: Isolation): Promise<Fact[]> {
  const { requests, ledger } = topic
  const reading = new Reading(topic, { broker, isolation })
  const role = broker === requests.leader ? 'leader' : 'follower'
  const factsOf = (position: number, values: Readonly<Record<string, string>>): Fact[] => {
    const subject = `broker ${broker}, ${isolation}, from ${ledger.countBelow(position)}`
    return Object.entries(values).map(([name, value]) => ({ kind: `fetch from a ${role}: ${name}`, subject, value }))
  }
  const facts = await Promise.all(
    [...ledger.positions].map(async position =>
      factsOf(position, await describeRead(topic, reading, position, isolation))
    )
  )
  return facts.flat()
}

/** A fetch waits at the end, but not in the gap before the last entry. */
async function waitingFacts ({ requests, ledger }: Topic, isolation: Isolation): Promise<Fact[]> {
  const { offset: start } = await requests.listOffset(-2)
  const { offset: end } = await requests.listOffset(-1, isolation)
  const waits = async (kind: string, position: number, maxWaitMs: number): Promise<Fact[]> =>
    await Promise.all(requests.replicas.map(async broker => {
      const began = performance.now()
      await requests.fetch(position, { broker, isolation, maxWaitMs })
      const value = performance.now() - began > maxWaitMs / 2 ? 'waits' : 'responds at once'
      return { kind, subject: `broker ${broker}, ${isolation}`, value }
    }))
  const atEnd = await waits('waiting at the end', end, shortWaitMs)
  const count = ledger.countBelow(end)
  if (count <= ledger.countBelow(start)) return atEnd
  const behind = Math.max(start, (ledger.entries[count - 2]?.offset ?? -1) + 1)
  return [...atEnd, ...await waits('waiting before the end', behind, longWaitMs)]
}

async function describeRead (
  topic: Topic,
  reading: Reading,
  position: number,
  isolation: Isolation
): Promise<Record<string, string>> {
  const { ledger } = topic
  const { response, records, end } = await reading.from(position)
  const { errorCode, highWatermark, lastStableOffset, logStartOffset } = response
  // Below its start, a follower of RingMQ sends the client to the leader, which may still have the messages.
  if (errorCode === ErrorCode.NOT_LEADER_OR_FOLLOWER && position < logStartOffset) {
    return { error: 'OFFSET_OUT_OF_RANGE' }
  }
  if (errorCode !== ErrorCode.NONE) return { error: errorName(errorCode) }
  // The position itself may lie in a gap. Every other offset must directly follow an entry.
  const name = (offset: number): string => offset === position ? `${ledger.countBelow(offset)}` : ledger.name(offset)
  return {
    error: errorName(errorCode),
    'start offset': ledger.name(logStartOffset),
    'high watermark': `${name(highWatermark)}${highWatermark === position ? ', the position' : ''}`,
    'last stable offset': name(lastStableOffset),
    records: listRecords(topic, records.filter(record => !isUnsent(topic, record)), isolation),
    'batches that no client sent': listRecords(topic, records.filter(record => isUnsent(topic, record)), isolation),
    'final position': name(end)
  }
}
