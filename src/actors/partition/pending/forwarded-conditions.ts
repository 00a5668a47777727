/** Looks up and carries out the cancels and releases that other partitions have forwarded; see forwards.ts. */
import { ConditionAction } from '../../../protocol/domain/conditions.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { PendingStatus } from '../../../protocol/domain/pending-status.ts'
import { batchHeaderBytes } from '../../../protocol/record/record-batch.ts'
import { RecordParts } from '../../../protocol/record/record-parts.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { keyHashAt } from '../../../storage/pending/conditions.ts'
import type { PendingStore } from '../../../storage/pending/store.ts'
import {
  type ForwardedConditions,
  type PendingCommand,
  type PendingMessage,
  type ConditionsTried,
  Tried
} from '../messages.ts'

export type Command = Pick<PendingCommand, 'action' | 'messages' | 'withContent'>
export type CommandDone = (messages: readonly PendingMessage[], out: Outbox) => void

const wanted = { cancel: PendingStatus.cancelled, release: PendingStatus.waiting }

/**
 * @param holds  returns whether a message will have this name once the queued conditions have acted
 * @param run  runs a command on this partition's messages
 */
export function tryForwarded (
  { signals: conditions, replyTo, correlation }: ForwardedConditions,
  { slots, end: storeEnd }: PendingStore,
  holds: (name: string) => boolean,
  run: (command: Command, done: CommandDone, out: Outbox) => void,
  out: Outbox
): void {
  const results = conditions.map(({ target, place, keyHash }): number => {
    if (slots.findByKey(target) === -1 && !holds(target)) return Tried.missed
    return (place ?? keyHash) === undefined ? Tried.found : Tried.unsettled
  })
  // A partition without a store has no end.
  const end = results.includes(Tried.found) ? storeEnd : 0
  const named = [...results.keys()].filter(index => results[index] === Tried.unsettled)
  const targets = new Map<number, number>()
  const act = (action: 'cancel' | 'release', out: Outbox, then: (out: Outbox) => void): void => {
    const own = [...targets].filter(([index]) => conditions[index]!.action === ConditionAction[action])
    run({ action, messages: own.map(([, offset]) => ({ offset, ownId: null })) }, (changed, out) => {
      for (const [at, [index]] of own.entries()) {
        const { errorCode, state } = changed[at]!
        if (errorCode === ErrorCode.NONE) results[index] = state === wanted[action] ? Tried.found : Tried.missed
      }
      then(out)
    }, out)
  }
  const respond = (out: Outbox): void =>
    out.tell<ConditionsTried>(replyTo, { kind: 'signals-tried', correlation, errorCode: ErrorCode.NONE, results, end })
  const messages = named.map(index => ({ offset: -1, ownId: conditions[index]!.target }))
  const withContent = conditions.some(({ keyHash }) => keyHash !== undefined)
  run({ action: 'query', withContent, messages }, (found, out) => {
    for (const [at, index] of named.entries()) {
      const { content, offset, awaitsTransaction } = found[at]!
      const { place, keyHash, arrivedMs = 0 } = conditions[index]!
      const slot = slots.find(offset)
      if (place !== undefined) {
        if (awaitsTransaction === true) results[index] = Tried.blocked
        else if (slot !== -1 && offset < place.end) targets.set(index, offset)
        else results[index] = Tried.missed
        continue
      }
      // The condition stays unsettled if the message is in an open transaction, or its key did not fit into this read.
      if (content === undefined) continue
      // A message from before the partitions were added has 0 as the time of its arrival.
      if (slot !== -1 && slots.rare(slot).token < arrivedMs && keyHashOf(content) === keyHash) {
        targets.set(index, offset)
      } else results[index] = Tried.missed
    }
    act('cancel', out, out => act('release', out, respond))
  }, out)
}

function keyHashOf (batch: Uint8Array): number {
  const parts = new RecordParts()
  parts.read(batch, batchHeaderBytes)
  return keyHashAt(batch, parts.keyAt)
}
