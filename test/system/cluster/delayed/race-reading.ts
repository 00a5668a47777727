/**
 * Compares deliveries with a sequential reading of a partition's log, in which each signal acts at its own offset and
 * aborted transactions never happened. It takes the meaning of a message from its sender, and only the order from the
 * log. It shares no code with the broker.
 */

/** A message as its sender has meant it. Its value is its index among all messages. */
export interface Sent {
  readonly key: string
  /** When the sender called, in milliseconds since 1970. */
  readonly sentMs: number
  readonly delayMs?: number
  readonly holdMs?: number
  /** Whether the message has `key` as its idempotency key, and whether it replaces that key's owner. */
  readonly claim?: 'id' | 'replace'
  /** What the message does to the owner of `key`. */
  readonly signal?: 'cancel' | 'release'
  /** Whether its value is null. */
  readonly isSilent?: boolean
}

export type LogEvent =
  /** The offset at which the broker has acknowledged a message. */
  { readonly kind: 'stored', readonly offset: number, readonly number: number, readonly isAborted: boolean } |
  /** A record that consumers get, unless it is aborted. */
  { readonly kind: 'record', readonly offset: number, readonly number: number, readonly timestampMs: number } |
  { readonly kind: 'expired', readonly offset: number, readonly storedAt: number, readonly timestampMs: number }

export type Fate = 'waiting' | 'held' | 'delivered' | 'cancelled' | 'replaced' | 'expired' | 'aborted'

export interface Reading {
  readonly problems: string[]
  /** The fates of the delayed and held messages, by their numbers. */
  readonly fates: Map<number, Fate>
}

export const isPendingAtFirst = ({ delayMs, holdMs }: Sent): boolean => (delayMs ?? holdMs) !== undefined

/** @param events  of a log in which nothing is pending any more */
export function readInOrder (sent: readonly Sent[], events: readonly LogEvent[]): Reading {
  const problems: string[] = []
  const fates = new Map<number, Fate>()
  /** The earliest time at which each pending message may be delivered or expire. */
  const dueTimes = new Map<number, number>()
  const owners = new Map<string, number>()
  const storedAt = new Map<number, number>()
  /** For each message without a delay, the number of records that must still come. */
  const missing = new Map<number, number>()
  const count = (number: number, more: number): void => {
    missing.set(number, (missing.get(number) ?? 0) + more)
  }

  const pendingOwner = (key: string): number | undefined => {
    const fate = fates.get(owners.get(key) ?? -1)
    return fate === 'waiting' || fate === 'held' ? owners.get(key) : undefined
  }
  const act = ({ key, signal }: Sent, atMs: number): void => {
    const owner = pendingOwner(key)
    if (owner === undefined || signal === undefined) return
    if (signal === 'cancel') fates.set(owner, 'cancelled')
    else if (fates.get(owner) === 'held') {
      fates.set(owner, 'waiting')
      dueTimes.set(owner, atMs + (sent[owner]!.delayMs ?? 0))
    }
  }
  const store = (number: number, offset: number, isAborted: boolean): void => {
    const message = sent[number]!
    const { key, claim, sentMs, holdMs, delayMs, isSilent = false } = message
    if (!isPendingAtFirst(message)) {
      if (!isSilent) count(number, 1)
      return isAborted ? undefined : act(message, sentMs)
    }
    storedAt.set(offset, number)
    fates.set(number, isAborted ? 'aborted' : holdMs === undefined ? 'waiting' : 'held')
    dueTimes.set(number, sentMs + (holdMs ?? delayMs!))
    if (isAborted || claim === undefined) return
    const owner = pendingOwner(key)
    if (owner !== undefined && claim === 'id') problems.push(`message ${number} takes the key of message ${owner}`)
    if (owner !== undefined) fates.set(owner, 'replaced')
    owners.set(key, number)
  }
  const end = (number: number, from: Fate, to: Fate, offset: number, timestampMs: number): void => {
    const fate = fates.get(number) ?? 'not stored'
    const earlyMs = dueTimes.get(number)! - timestampMs
    if (fate !== from) problems.push(`message ${number} is ${to} at offset ${offset}, though it is ${fate}`)
    else if (earlyMs > 0) problems.push(`message ${number} is ${to} ${earlyMs} ms too early`)
    fates.set(number, to)
  }

  for (const event of events.toSorted((a, b) => a.offset - b.offset)) {
    if (event.kind === 'stored') store(event.number, event.offset, event.isAborted)
    else if (event.kind === 'expired') {
      end(storedAt.get(event.storedAt) ?? -1, 'held', 'expired', event.offset, event.timestampMs)
    } else if (isPendingAtFirst(sent[event.number]!)) {
      end(event.number, 'waiting', 'delivered', event.offset, event.timestampMs)
      act(sent[event.number]!, event.timestampMs)
    } else count(event.number, -1)
  }
  for (const [number, fate] of fates) {
    if (fate === 'waiting' || fate === 'held') problems.push(`message ${number} is still ${fate}`)
  }
  for (const [number, left] of missing) {
    if (left !== 0) {
      problems.push(`message ${number} has no delay, and has ${left > 0 ? 'no record' : 'a record too many'}`)
    }
  }
  return { problems, fates }
}
