/**
 * The reference model of a log: which messages were put, when they are due, and how they ended. It also reports a log
 * whose entries are inconsistent.
 */
import { PendingStatus } from '../../../../../src/protocol/domain/pending-status.ts'
import { messageBatch } from '../../../../../src/storage/pending/body.ts'
import { Changed, EntryCursor, joinedFlag, transactionFlag } from '../../../../../src/storage/pending/entries.ts'
import { SlotState } from '../../../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../../../src/protocol/record/control-types.ts'
import { hiddenTypeOf, hiddenValueAt } from '../../../../../src/protocol/record/hidden-batch.ts'
import {
  baseOffsetOf,
  baseTimestampOf,
  batchHeaderBytes,
  isControl,
  isTransactional,
  leaderEpochOf,
  nextOffsetOf,
  producerIdOf,
  recordCountOf
} from '../../../../../src/protocol/record/record-batch.ts'
import { readRecords } from '../../../../../src/protocol/record/records.ts'
import { isMarker, markerOf } from '../../../../../src/protocol/record/transaction-marker.ts'

export type Fate = 'open' | 'aborted' | 'waiting' | 'prepared' | 'in doubt' | 'delivered' | 'cancelled' | 'rolled back'

export interface Message {
  readonly text: string
  readonly idempotencyKey: string
  /** In whose transaction it was put; -1: in none. */
  readonly producerId: number
  /** All times that it was to come at; the last one counts. */
  readonly dueTimes: readonly number[]
  readonly fate: Fate
  /** How often its producers were asked about it. */
  readonly attempts: number
  /** Where consumers find it. */
  readonly deliveredOffset: number
}

/** What a log up to some batch has come to. */
export interface Truth {
  readonly end: number
  /** By id. */
  readonly messages: ReadonlyMap<number, Message>
  /** Values of records that were there for all at once. */
  readonly values: ReadonlySet<string>
  /** Its entries count with the next batch, or not at all. */
  readonly joined: Uint8Array | undefined
}

/** Nobody has decided what becomes of it. */
export const isOpen = ({ fate }: Message): boolean =>
  fate === 'open' || fate === 'waiting' || fate === 'prepared' || fate === 'in doubt'

const fateOf: Readonly<Record<number, Fate>> = {
  [SlotState.waiting]: 'waiting',
  [SlotState.prepared]: 'prepared',
  [SlotState.inDoubt]: 'in doubt',
  [SlotState.open]: 'open'
}

/** A message that is open, in words. */
export const describe = (id: number, due: number, text: string, state: number | Fate, attempts: number): string => {
  const fate = typeof state === 'number' ? fateOf[state]! : state
  return `${id} due ${due}: ${text}${fate === 'waiting' ? '' : ` ${fate}, asked ${attempts}`}`
}

export const nothing: Truth = { end: 0, messages: new Map(), values: new Set(), joined: undefined }

const text = new TextDecoder()

export function bodyText (body: Uint8Array): string {
  const [record] = readRecords(messageBatch([body], 0).subarray(batchHeaderBytes), 1)
  return text.decode(record!.value!)
}

/** @returns what the log has come to with this batch more, or what is wrong with it */
export function after (truth: Truth, batch: Uint8Array): Truth | string {
  const messages = new Map(truth.messages)
  const values = new Set(truth.values)
  const { joined } = truth
  const counts = joined !== undefined && leaderEpochOf(joined, 0) === leaderEpochOf(batch, 0)
  /** Of the messages that this batch delivers. */
  const delivered: number[] = []
  if (counts) {
    const wrong = take(joined, baseOffsetOf(batch, 0), producerIdOf(batch, 0), messages, delivered)
    if (wrong !== undefined) return wrong
  }
  const isEntry = hiddenTypeOf(batch, 0) >= ControlType.put
  const waits = isEntry && (batch[hiddenValueAt(batch, 0) + 1]! & joinedFlag) !== 0
  if (isEntry && !waits) {
    const wrong = take(batch, baseOffsetOf(batch, 0), producerIdOf(batch, 0), messages, delivered)
    if (wrong !== undefined) return wrong
  }
  if (isMarker(batch, 0)) {
    const { producerId, isCommit } = markerOf(batch)
    for (const [id, message] of messages) {
      if (message.fate === 'open' && message.producerId === producerId) {
        messages.set(id, { ...message, fate: isCommit ? 'waiting' : 'aborted' })
      }
    }
  }
  if (!isControl(batch, 0)) {
    const isPart = counts && (joined[hiddenValueAt(joined, 0) + 1]! & transactionFlag) !== 0
    if (isPart !== isTransactional(batch, 0)) return 'a part of a batch is in a transaction, and the other one is not'
    const records = [...readRecords(batch.subarray(batchHeaderBytes), recordCountOf(batch, 0))]
    if (delivered.length > 0 && delivered.length !== records.length) {
      return 'a delivery has other messages than its entries say'
    }
    for (const [i, { value, offsetDelta }] of records.entries()) {
      const said = text.decode(value!)
      const id = delivered[i]
      if (id === undefined) {
        if (!said.endsWith(' now')) return `${said} is delivered without an entry that counts`
        values.add(said)
        continue
      }
      const message = messages.get(id)!
      if (message.text !== said) return `${said} is delivered in place of ${message.text}`
      if (message.fate === 'waiting' && baseTimestampOf(batch, 0) < message.dueTimes.at(-1)!) {
        return `${said} is delivered early`
      }
      messages.set(id, { ...message, fate: 'delivered', deliveredOffset: baseOffsetOf(batch, 0) + offsetDelta })
    }
  }
  const lonely = [...messages.values()].find(({ text }) =>
    text.endsWith(' later') && !values.has(text.replace(' later', ' now'))
  )
  if (lonely !== undefined) return `${lonely.text} counts without the rest of its batch`
  if (values.size !== [...messages.values()].filter(({ text }) => text.endsWith(' later')).length) {
    return 'a part of a batch counts without its delayed messages'
  }
  return { end: nextOffsetOf(batch, 0), messages, values, joined: waits ? batch : undefined }
}

/**
 * Takes in the entries of a batch. The leader looks before it writes: so each of them is about a message that waits.
 */
function take (
  batch: Uint8Array,
  baseOffset: number,
  producerId: number,
  messages: Map<number, Message>,
  delivered: number[]
): string | undefined {
  const cursor = new EntryCursor()
  const type = hiddenTypeOf(batch, 0)
  cursor.open(type, batch, hiddenValueAt(batch, 0), baseOffset)
  while (cursor.next()) {
    const { id, due, state, attempts, outcome, which, idempotencyKey } = cursor
    if (type === ControlType.put) {
      const text = bodyText(batch.subarray(cursor.bodyAt, cursor.bodyAt + cursor.bodyBytes))
      if (
        idempotencyKey !== '' &&
        [...messages.values()].some(other => isOpen(other) && other.idempotencyKey === idempotencyKey)
      ) {
        return `${text} has the own id of another message`
      }
      const isPart = (cursor.flags & transactionFlag) !== 0
      messages.set(id, {
        text,
        idempotencyKey,
        producerId: isPart ? producerId : -1,
        dueTimes: [due],
        fate: isPart ? 'open' : fateOf[state]!,
        attempts,
        deliveredOffset: -1
      })
      continue
    }
    const message = messages.get(id)
    if (message === undefined) return `an entry is about ${id}, which was never put`
    if (!isOpen(message) || message.fate === 'open') {
      return `${message.text} is ${message.fate}, and there is another entry about it`
    }
    const isHalf = message.fate !== 'waiting'
    if (type === ControlType.relocated) {
      const text = bodyText(batch.subarray(cursor.bodyAt, cursor.bodyAt + cursor.bodyBytes))
      if (text !== message.text || due !== message.dueTimes.at(-1) || fateOf[state] !== message.fate) {
        return `${message.text} is another message when it is carried`
      }
    } else if (type === ControlType.deliver) delivered.push(id)
    else if (type === ControlType.end && outcome === (isHalf ? PendingStatus.rolledBack : PendingStatus.cancelled)) {
      messages.set(id, { ...message, fate: isHalf ? 'rolled back' : 'cancelled' })
    } else if (type === ControlType.change && which === Changed.due && !isHalf) {
      messages.set(id, { ...message, dueTimes: [...message.dueTimes, due] })
    } else if (
      type === ControlType.change && which === (Changed.due | Changed.attempts) && message.fate === 'prepared'
    ) messages.set(id, { ...message, dueTimes: [due], attempts })
    else if (type === ControlType.change && which === Changed.state && message.fate === 'prepared') {
      messages.set(id, { ...message, fate: fateOf[state]! })
    } else return `an entry of type ${type} that nobody asked for`
  }
}
