/**
 * Deliveries, cancellations, releases and expiries equal a sequential reading of the committed log, in which each
 * condition acts at its own offset, and aborted transactions never happened. The reading takes the meaning of each
 * message from its producer, and from the log only the order. It runs at the end, when all transactions are decided.
 */
import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { SlotState } from '../../../src/storage/pending/slots.ts'
import { ControlType } from '../../../src/protocol/record/control-types.ts'
import type { Entry, GroupView } from '../group-view.ts'
import type { Invariant, Promises, Violate } from '../invariant.ts'
import { messagesOf, type SeenMessage } from '../message-view.ts'
import { type Counted, dateOf, PlainSlots, type Step } from '../pending-view.ts'
import type { Conditional, ConditionalBatch, WorkflowsEnded } from '../workflow-observations.ts'

type Fate = 'waiting' | 'held' | 'delivered' | 'cancelled' | 'replaced' | 'expired'

interface Message {
  readonly id: number
  readonly sent: Conditional
  fate: Fate
  /** The earliest due time that its headers allow. */
  dueMs: number
}

const isPending = ({ fate }: Message): boolean => fate === 'waiting' || fate === 'held'
const keyOf = (batch: ConditionalBatch | Entry): string =>
  `${batch.producerId}/${batch.producerEpoch}/${batch.baseSequence}`

export class ConditionsInOrder implements Invariant {
  readonly #violate: Violate
  readonly #promises: Promises
  readonly #sent = new Map<string, ConditionalBatch>()

  constructor (violate: Violate, promises: Promises) {
    this.#violate = violate
    this.#promises = promises
  }

  conditionalsSent (batch: ConditionalBatch): void {
    this.#sent.set(keyOf(batch), batch)
  }

  workflowsEnded ({ messages: group }: WorkflowsEnded): void {
    const fail = (what: string): void => this.#violate('ConditionsInOrder', `${group.name}: ${what}`)
    new Reading(group, new Map(this.#sent), !this.#promises.hasClockStepped(), fail).read()
  }
}

class Reading {
  readonly #group: GroupView
  /** The batches that were not found in the log yet. */
  readonly #unseen: Map<string, ConditionalBatch>
  readonly #checksTimes: boolean
  readonly #fail: (what: string) => void
  readonly #messages = new Map<number, Message>()
  /** The last message with each idempotency key. */
  readonly #owners = new Map<string, Message>()
  /** By a condition's offset, the message that it has changed. */
  readonly #targets = new Map<number, Message>()
  /** The offsets of those conditions that are releases. */
  readonly #releases = new Set<number>()

  constructor (
    group: GroupView,
    sent: Map<string, ConditionalBatch>,
    checksTimes: boolean,
    fail: (what: string) => void
  ) {
    this.#group = group
    this.#unseen = sent
    this.#checksTimes = checksTimes
    this.#fail = fail
  }

  read (): void {
    const plain = new PlainSlots()
    plain.onStep = step => this.#step(step)
    plain.follow(this.#group)
    for (const message of this.#messages.values()) this.#compare(message, plain.slots)
    for (const [key, { baseOffset }] of this.#unseen) {
      if (baseOffset !== undefined) this.#fail(`batch ${key} was acknowledged at ${baseOffset}, and is not in the log`)
    }
  }

  #step (step: Step): void {
    const { entry, data, entries, slots } = step
    if (entry.marker !== undefined) return
    if ((data ?? entry).producerId >= 0) return this.#put(step)
    const seen = data === undefined ? [] : messagesOf(data)
    for (const one of entries) {
      if (one.type === ControlType.deliver) this.#deliver(one, seen.shift()!)
      else if (one.type === ControlType.end) this.#end(one)
    }
    for (const { id, slot, after } of entries) {
      const target = this.#targets.get(id)
      if (target === undefined || slot?.state !== SlotState.condition || after?.state === SlotState.condition) continue
      const isUnchanged = this.#releases.has(id) ? slots.get(target.id)?.state === SlotState.held : slots.has(target.id)
      if (isUnchanged) {
        this.#fail(`the step at ${entry.base} ends condition ${id} without changing message ${target.id}`)
      }
    }
  }

  #put ({ entry, data }: Step): void {
    const batch = data ?? entry
    const sent = this.#unseen.get(keyOf(batch))
    if (sent === undefined) return this.#fail(`batch ${keyOf(batch)} is stored again at ${batch.base}`)
    this.#unseen.delete(keyOf(batch))
    if ((sent.baseOffset ?? batch.base) !== batch.base) {
      this.#fail(`batch ${keyOf(batch)} was acknowledged at ${sent.baseOffset}, and is at ${batch.base}`)
    }
    const visible = data === undefined ? [] : messagesOf(data)
    const isAborted = this.#isAborted(entry, batch.producerId)
    for (const [index, message] of sent.messages.entries()) {
      const id = batch.base + index
      const isDelayed = (message.delayMs ?? message.holdMs) !== undefined
      if (!isDelayed && message.value !== null) this.#checkRecord(id, message.value, visible.shift())
      if (isAborted) continue
      if (isDelayed) this.#add(id, message, dateOf(entry))
      else this.#condition(id, message, dateOf(entry))
    }
    if (visible.length > 0) this.#fail(`consumers see ${visible[0]!.value} at ${visible[0]!.offset} at once`)
  }

  #isAborted ({ base }: Entry, id: number): boolean {
    const next = this.#group.committed.find(one => one.base > base && one.producerId === id && one.marker !== undefined)
    return next?.marker!.isCommit === false
  }

  #add (id: number, sent: Conditional, dateMs: number): void {
    const { ownId, replaces = false, holdMs, delayMs } = sent
    const message: Message = {
      id,
      sent,
      fate: holdMs === undefined ? 'waiting' : 'held',
      dueMs: dateMs + (holdMs ?? delayMs!)
    }
    this.#messages.set(id, message)
    if (ownId === undefined) return
    const owner = this.#owners.get(ownId)
    this.#owners.set(ownId, message)
    if (owner === undefined || !isPending(owner)) return
    if (!replaces) this.#fail(`message ${id} takes the own id ${ownId} of message ${owner.id}, which is ${owner.fate}`)
    owner.fate = 'replaced'
    this.#targets.set(id, owner)
  }

  #condition (offset: number, { condition }: Conditional, dateMs: number): void {
    const target = condition === undefined ? undefined : this.#owners.get(condition.target)
    if (target === undefined || !isPending(target)) return
    if (condition!.action === 'cancel') target.fate = 'cancelled'
    else if (target.fate === 'held') {
      target.fate = 'waiting'
      target.dueMs = dateMs + (target.sent.delayMs ?? 0)
      this.#releases.add(offset)
    } else return
    this.#targets.set(offset, target)
  }

  #deliver ({ id, entry, slot }: Counted, seen: SeenMessage): void {
    const message = this.#messages.get(id)
    if (message?.fate !== 'waiting') {
      return this.#fail(`message ${id} is delivered at ${seen.offset}, though it is ${message?.fate ?? 'aborted'}`)
    }
    const { value, priority } = message.sent
    if (slot?.priority !== (priority ?? -1) + 1) this.#fail(`message ${id} has lost its priority ${priority}`)
    this.#checkRecord(seen.offset, value, seen)
    this.#finish(message, 'delivered', entry)
    this.#condition(seen.offset, message.sent, dateOf(entry))
  }

  #end ({ id, entry, outcome }: Counted): void {
    const message = this.#messages.get(id)
    if (message === undefined) return
    if (outcome === PendingStatus.expired && message.fate === 'held') return this.#finish(message, 'expired', entry)
    const isRight = message.fate === 'cancelled' || message.fate === 'replaced'
    if (isRight && outcome === PendingStatus[message.fate as 'cancelled' | 'replaced']) return
    this.#fail(`message ${id} ends with outcome ${outcome} at ${entry.base}, though it is ${message.fate}`)
  }

  #finish (message: Message, fate: Fate, entry: Entry): void {
    message.fate = fate
    const earlyMs = message.dueMs - dateOf(entry)
    if (this.#checksTimes && earlyMs > 0) this.#fail(`message ${message.id} is ${fate} ${earlyMs} ms too early`)
  }

  #checkRecord (offset: number, value: string | null, seen: SeenMessage | undefined): void {
    if (seen?.value !== value) {
      this.#fail(`offset ${offset} has ${JSON.stringify(seen?.value)}, where ${JSON.stringify(value)} is right`)
    }
    const header = seen?.headers.keys().find(name => name.startsWith('ringmq-delay'))
    if (header !== undefined) this.#fail(`consumers see the header ${header} at offset ${offset}`)
  }

  #compare ({ id, fate }: Message, slots: Step['slots']): void {
    const state = slots.get(id)?.state
    if (state === (fate === 'waiting' || fate === 'held' ? SlotState[fate] : undefined)) return
    this.#fail(
      `in the end, message ${id} has ${state === undefined ? 'no slot' : `state ${state}`}, though it is ${fate}`
    )
  }
}
