/** The header by which a topic drops duplicates. An `idempotencyKey` sets it, and is refused where it would not act. */
import { isDeepStrictEqual } from 'node:util'
import { systemClock } from '../../base/clock.ts'
import { type Bytes, isBytes, type RawMessage } from '../arguments.ts'
import { RingMQError } from '../errors/error.ts'
import { storedDelays } from './stored-delays.ts'

export const idHeader = 'ringmq-id'

interface Content {
  readonly topic: string
  readonly key: Buffer | null
  readonly value: Buffer | null
  /** The headers of the first copy that was sent to each topic. */
  copies?: Map<string, Headers>
}

type Headers = NonNullable<RawMessage['headers']>

/**
 * The key under which the buffer of an id, which copies of a message share, holds the content that it was consumed
 * with. A WeakMap would cost more than the rest of reading the message.
 */
const consumedWith = Symbol('consumedWith')
/** The same for the latest ids as text, for programs that convert headers to strings. They keep no message alive. */
let newerTexts = new Map<string, WeakRef<Content>>()
let olderTexts = newerTexts
const textsMax = 10_000
/** The longest idempotency key. Other clients can send a header of any length. */
const textBytesMax = 255

export function noteConsumedId (id: Buffer, { topic, key, value }: Content): void {
  const content = { topic, key, value }
  Object.defineProperty(id, consumedWith, { value: content, configurable: true })
  if (id.length > textBytesMax) return
  if (newerTexts.size === textsMax) [olderTexts, newerTexts] = [newerTexts, new Map()]
  newerTexts.set(id.toString(), new WeakRef(content))
}

function inheritedFrom ({ topic, headers }: RawMessage): Content | undefined {
  const id = headers?.[idHeader] as string | { readonly [consumedWith]?: Content } | null | undefined
  if (typeof id !== 'string') return id?.[consumedWith]
  const content = (newerTexts.get(id) ?? olderTexts.get(id))?.deref()
  // In its own topic, the text is more likely a repeat by its original sender.
  return content?.topic === topic ? undefined : content
}

/**
 * Removes the id that a message has inherited from a consumed one with another value or key. Otherwise all messages
 * that are made from that one would count as duplicates of the first.
 */
export function withoutInheritedId<Message> (given: Message): Message {
  const message = given as RawMessage
  const content = message?.headers === undefined ? undefined : inheritedFrom(message)
  if (content === undefined) return given
  const isCopy = isSame(message.value, content.value) && (message.key == null || isSame(message.key, content.key))
  if (isCopy && isLikeFirstCopy(message, content)) return given
  const { [idHeader]: _id, ...headers } = message.headers!
  return { ...given, headers }
}

/** A relay may add headers and keep the id. But two copies with different headers are meant as two messages. */
function isLikeFirstCopy ({ topic, headers }: RawMessage, content: Content): boolean {
  const first = (content.copies ??= new Map()).get(topic)
  if (first !== undefined) return isDeepStrictEqual(asBytes(first), asBytes(headers!))
  content.copies.set(topic, { ...headers })
  return true
}

const asBytes = (headers: Headers): Map<string, unknown> =>
  new Map(Object.entries(headers).map(([name, value]) => [name, isBytes(value) ? Buffer.from(value) : value]))

const isSame = (given: Bytes | null, read: Buffer | null): boolean =>
  given === read || (isBytes(given) && read?.equals(typeof given === 'string' ? Buffer.from(given) : given) === true)

/** Whether a header delays, cancels or releases a message. The broker drops no duplicates from a batch with one. */
export function hasDelayHeader ({ headers }: RawMessage): boolean {
  for (const name in headers) {
    const acts = /^ringmq-(delay-(ms|level|hold-ms|cancel|release)|deliver-at)$/i.test(name)
    if (acts && !storedDelays.has(headers[name] as object)) return true
  }
  return false
}

/** What the client has looked up about a topic. */
interface Topic {
  readonly name: string
  readonly idTtlMs?: number | undefined
  readonly ignoresIds?: boolean
}

/** Returns an error if the topic would store the duplicates of a message with an idempotency key. */
export function duplicatesProblem (topic: Topic, timestampMs: number | undefined): RingMQError | undefined {
  // Only a broker of version 0.7.0 leaves out `idTtlMs`.
  const { name, ignoresIds, idTtlMs = ignoresIds === true ? 0 : Infinity } = topic
  if (idTtlMs === 0) {
    return refusal(`topic ${name} lacks ringmq.dedup=id; run ringmq topic alter ${name} --set ringmq.dedup=id`)
  }
  if (timestampMs === undefined || systemClock.wallMs() - timestampMs <= idTtlMs) return undefined
  return refusal(`the timestamp is older than ringmq.dedup.ttl.ms of topic ${name}; raise that, or omit the timestamp`)
}

/** Rethrows the error of a lookup that did not create the topic, because the topic would have lacked the setting. */
export function explainMissingTopic (topic: string, error: unknown): never {
  if (!(error instanceof RingMQError) || error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  throw refusal(`there is no topic ${topic}; run ringmq topic create ${topic} --set ringmq.dedup=id`)
}

const refusal = (reason: string): RingMQError =>
  new RingMQError('INVALID_CONFIG', `an idempotency key would prevent no duplicate, because ${reason}`)
