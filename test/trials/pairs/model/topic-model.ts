/**
 * Says which messages a topic must hold after its sends, where, when and in which order. It follows the guides to
 * producing, delayed messages, conditions, deduplication and ordered messages.
 */
import { keyPartition } from '../../../../src/base/encoding/murmur2.ts'
import type { Cancel, Finding, Send, Topic } from '../history.ts'
import type { Message } from '../program.ts'
import { names, refusedFields } from './options.ts'

/** The model does not know the order of a delivery and another event that are closer than this. */
const raceMs = 100
const lateMsMax = 1000

interface Accepted {
  readonly send: Send
  readonly message: Message
  fate: 'waiting' | 'held' | 'stored' | 'removed' | 'unknown'
  /** It is delivered, or its hold expires, between these times. */
  earliestMs: number
  dueMs: number
}

export class TopicModel {
  readonly findings: Finding[] = []
  readonly #topic: Topic
  readonly #accepted: Accepted[] = []
  /** The messages that deduplication remembers. */
  readonly #remembered: Accepted[] = []
  /** When an event last concerned a name or a content, and whether that was a timer. */
  readonly #touched = new Map<string, { readonly atMs: number, readonly isTimer: boolean }>()
  /** After a race, the model no longer knows which messages wait or are remembered. */
  #hasRaced = false

  constructor (topic: Topic) {
    this.#topic = topic
    for (const call of topic.calls) {
      this.#passTime(call.beganMs)
      if (call.is === 'send') this.#send(call)
      else this.#cancel(call)
    }
    this.#passTime(topic.endedMs - lateMsMax)
    this.#compare()
    this.#checkOrder()
  }

  #send (send: Send): void {
    const { message } = send
    const { delay, hold, delayName, replace, release } = message
    const refused = refusedFields(message)
    if (refused.length > 0) return this.#expectError(send, 'INVALID_ARGUMENT', `(${refused.join('|')})`)
    if (message.idempotencyKey !== undefined && this.#topic.settings.dedup === undefined) {
      return this.#expectError(send, 'INVALID_CONFIG', 'ringmq.dedup')
    }
    const waitMs = hold ?? delay ?? 0
    const awaited = waitMs > 0 ? send.transaction : undefined
    const one: Accepted = {
      send,
      message,
      fate: hold === undefined ? 'waiting' : 'held',
      earliestMs: Math.max(send.beganMs + waitMs, awaited?.decidedMs ?? 0),
      dueMs: Math.max(send.endedMs + waitMs, awaited?.endedMs ?? 0)
    }
    this.#touch(this.#subjectsOf(one), send.beganMs, send.endedMs, false)
    const namesake = this.#named(delayName).find(other => other.send.partition === send.partition)
    if (send.error?.code === 'DUPLICATE_RESOURCE' && replace !== true) {
      // A refused send has no partition, so the model cannot tell whether another text selects the same one.
      if (this.#hasRaced || this.#named(delayName).length > 0) return
    }
    if (
      send.error?.message.includes('without hold') &&
      (this.#hasRaced || this.#named(release).length > 0)
    ) {
      return
    }
    // The first sends to a topic that was created again may still be meant for the old one.
    if (this.#topic.former !== undefined && /deleted.* (created again|recreated)/.test(send.error?.message ?? '')) {
      return
    }
    if (send.error !== undefined) return this.#find('SendSucceeds', send, `has failed: ${send.error.message}`)
    if (namesake !== undefined && replace === true) namesake.fate = 'removed'
    else if (namesake !== undefined && !this.#hasRaced) this.#expectError(send, 'DUPLICATE_RESOURCE', '')
    // In a grown topic, a message goes where its name waits.
    if (namesake === undefined && !(this.#hasRaced && delayName !== undefined)) this.#checkPartition(one)
    this.#accepted.push(one)
    if (send.transaction?.isCommitted === false) one.fate = isAtOnce(one) ? 'unknown' : 'removed'
    else if (delay === undefined && this.#isDuplicate(one)) {
      one.fate = 'removed'
      this.#signal(one)
    } else if (isAtOnce(one)) this.#deliver(one)
  }

  #cancel ({ delayName, state, beganMs, endedMs }: Cancel): void {
    this.#touch([delayName], beganMs, endedMs, false)
    const targets = this.#named(delayName)
    for (const target of targets) target.fate = 'removed'
    if (this.#hasRaced || (state === 'cancelled') === (targets.length > 0)) return
    this.findings.push({ rule: 'CancelFinds', text: `cancelling ${delayName} has returned the state ${state}` })
  }

  get #pending (): Accepted[] {
    return this.#accepted.filter(({ fate }) => fate === 'waiting' || fate === 'held')
  }

  #named (name: string | undefined): Accepted[] {
    return this.#pending.filter(({ message }) => name !== undefined && message.delayName === name)
  }

  #passTime (untilMs: number): void {
    for (;;) {
      const [next] = this.#pending.sort((a, b) => a.dueMs - b.dueMs)
      if (next === undefined || next.earliestMs > untilMs + raceMs) return
      this.#touch(this.#subjectsOf(next), next.earliestMs, next.dueMs, true)
      if (next.fate === 'held') next.fate = 'removed'
      else this.#deliver(next)
      if (next.dueMs < this.#topic.endedMs - lateMsMax) continue
      // It races with the deletion of the topic.
      next.fate = 'unknown'
      this.#hasRaced = true
    }
  }

  #deliver (one: Accepted): void {
    one.fate = 'stored'
    if (one.send.transaction === undefined) this.#remembered.push(one)
    this.#signal(one)
  }

  #signal (one: Accepted): void {
    const { cancel, release, delay } = one.message
    const [target, ...others] = this.#named(cancel ?? release)
    // After a delay, it reaches another partition only if it is forwarded.
    const isElsewhere = delay !== undefined && target !== undefined && target.send.partition !== one.send.partition
    if (others.length > 0 || isElsewhere) this.#hasRaced = true
    if (target !== undefined && cancel !== undefined) target.fate = 'removed'
    else if (target?.fate === 'held') {
      const delay = target.message.delay!
      Object.assign(target, { fate: 'waiting', earliestMs: one.earliestMs + delay, dueMs: one.dueMs + delay })
    }
  }

  /** Returns what makes two messages duplicates of each other in this topic. */
  #identityOf ({ message }: Accepted): string | undefined {
    const { dedup } = this.#topic.settings
    if (message.idempotencyKey !== undefined) return message.idempotencyKey
    return dedup === 'content' && message.value !== undefined ? `${keyOf(message)}=${message.value}` : undefined
  }

  #isDuplicate (one: Accepted): boolean {
    const identity = this.#identityOf(one)
    if (identity === undefined || one.send.transaction !== undefined) return false
    const originals = this.#remembered.filter(other => this.#identityOf(other) === identity)
    if (originals.some(({ send }) => send.partition === one.send.partition)) return true
    const followsKey = ({ message }: Accepted): boolean =>
      keyOf(message) !== undefined && (message.partition ?? message.delay ?? message.via) === undefined
    const hasMoved = followsKey(one) &&
      originals.some(other => followsKey(other) && keyOf(other.message) === keyOf(one.message))
    if (hasMoved && !this.#hasRaced && !this.#topic.warnings.some(text => text.includes('dedup'))) {
      this.#find('DuplicateIsDropped', one.send, 'has missed its original in a grown topic, without a warning')
    }
    return false
  }

  #subjectsOf (one: Accepted): string[] {
    const { delayName, idempotencyKey, cancel, release } = one.message
    return [delayName, idempotencyKey, cancel, release, this.#identityOf(one)].filter(subject => subject !== undefined)
  }

  #touch (subjects: readonly string[], fromMs: number, toMs: number, isTimer: boolean): void {
    for (const subject of new Set(subjects)) {
      const last = this.#touched.get(subject)
      if (last !== undefined && (isTimer || last.isTimer) && fromMs < last.atMs + raceMs) this.#hasRaced = true
      this.#touched.set(subject, { atMs: toMs, isTimer })
    }
  }

  #checkPartition ({ send, message }: Accepted): void {
    const key = keyOf(message)
    if (message.partition !== undefined) {
      if (send.partition === message.partition || names(send.warnings, 'partition')) return
      this.#find('PartitionIsKept', send, `went to partition ${send.partition} without a warning`)
    } else if (message.via === 'ordered') {
      const first = this.#accepted.find(other => other.message.via === 'ordered' && keyOf(other.message) === key)
      if (first === undefined || first.send.partition === send.partition) return
      this.#find('GroupKeepsPartition', send, `has left the partition of #${first.send.id}`)
    } else if (key !== undefined) {
      // A producer may not know yet that the topic has grown, or was created again.
      if (sizesOf(this.#topic).some(size => keyPartition(Buffer.from(key), size) === send.partition)) return
      this.#find('KeyKeepsPartition', send, "has left its key's partition without a warning")
    }
  }

  #compare (): void {
    for (const { id } of this.#topic.entries) {
      const { error, transaction } = this.#topic.calls.find(call => call.is === 'send' && call.id === id) as Send
      if (error === undefined || transaction !== undefined) continue
      this.findings.push({ rule: 'RefusedIsAbsent', text: `#${id} is stored, although its send has failed` })
    }
    for (const one of this.#accepted) {
      const { send, fate, earliestMs, dueMs } = one
      const [entry, ...copies] = this.#topic.entries.filter(({ id }) => id === send.id)
      if (copies.length > 0) this.#find('StoredOnce', send, 'is stored twice')
      if (entry !== undefined && entry.partition !== send.partition) {
        this.#find('StoredOnce', send, `is in partition ${entry.partition}, unlike the result of its send`)
      }
      if (this.#hasRaced && this.#subjectsOf(one).length > 0) continue
      if (fate === 'removed' && entry !== undefined) {
        this.#find('RemovedIsAbsent', send, 'is stored, but was cancelled, replaced, aborted, held or a duplicate')
      }
      if (fate !== 'stored') continue
      if (entry === undefined) this.#find('StoredOnce', send, 'is not stored')
      else if (entry.atMs < earliestMs - 1 || entry.atMs > dueMs + lateMsMax) {
        this.#find('DeliveredInTime', send, `was due at ${dueMs}, and delivered at ${entry.atMs}`)
      }
    }
  }

  /** Once a send without a wait has resolved, later messages come after it. */
  #checkOrder (): void {
    const entries = new Map(this.#topic.entries.map(entry => [entry.id, entry]))
    for (const first of this.#accepted.filter(isAtOnce)) {
      const entry = entries.get(first.send.id)
      const overtaker = this.#accepted.find(({ send }) => {
        const later = send.beganMs >= first.send.endedMs && send !== first.send ? entries.get(send.id) : undefined
        return later !== undefined && later.partition === entry?.partition && later.offset < entry.offset
      })
      if (overtaker === undefined) continue
      this.#find('SendsKeepOrder', first.send, `was awaited, but is stored after #${overtaker.send.id}`)
    }
  }

  #expectError (send: Send, code: string, name: string): void {
    if (send.error?.code === code && new RegExp(name).test(send.error.message)) return
    this.#find(
      'RefusalIsNamed',
      send,
      `must fail with ${code} ${name}, but has got: ${send.error?.message ?? 'success'}`
    )
  }

  #find (rule: string, { id }: Send, text: string): void {
    this.findings.push({ rule, text: `#${id} ${text}` })
  }
}

const sizesOf = (topic: Topic | undefined): number[] =>
  topic === undefined ? [] : [...topic.sizes, ...sizesOf(topic.former)]

const isAtOnce = ({ message: { delay = 0, hold } }: Accepted): boolean => delay === 0 && hold === undefined

/** The key with which a message is stored. */
const keyOf = ({ key, via, delay, idempotencyKey }: Message): string | undefined =>
  key ?? (via === 'ordered' ? 'anna' : delay === undefined ? idempotencyKey : undefined)
