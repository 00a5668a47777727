/**
 * Links the unfinished sends of each message group, so that none is stored after an earlier one has failed. A failure
 * cuts off the sends that were made before the program was told of it. Later sends start afresh.
 */
import { RingMQError } from '../errors/error.ts'

/** The key under which an ordered message holds its {@link Turn}. */
export const groupTurn = Symbol('groupTurn')

interface Group {
  readonly name: string
  last?: Turn
  unfinished: number
  /** The number of failed sends whose calls have not rejected yet. */
  unreported: number
}

/** One message's place among the sends of its group. */
export class Turn {
  readonly group: Group
  /** Whether an earlier send has failed, so that this message must not be sent. */
  isCutOff: boolean
  hasFailed = false
  #next: Turn | undefined

  constructor (group: Group) {
    this.group = group
    this.isCutOff = group.unreported > 0
    if (group.last !== undefined) group.last.#next = this
    group.last = this
    group.unfinished++
  }

  fail (): void {
    if (this.hasFailed || this.isCutOff) return
    this.hasFailed = true
    this.group.unreported++
    for (let turn = this.#next; turn !== undefined; turn = turn.#next) turn.isCutOff = true
  }
}

export class GroupTurns {
  /** The groups with unfinished sends. The client's memory limit for calls in flight bounds their number. */
  readonly #groups = new Map<string, Group>()

  take (topic: string, messageGroup: string): Turn {
    const name = `${topic}/${messageGroup}`
    return new Turn(this.#groups.get(name) ?? this.#add(name))
  }

  /** Call it when the program is told the outcome. */
  end ({ group, hasFailed }: Turn): void {
    if (hasFailed) group.unreported--
    if (--group.unfinished === 0) this.#groups.delete(group.name)
  }

  #add (name: string): Group {
    const group = { name, unfinished: 0, unreported: 0 }
    this.#groups.set(name, group)
    return group
  }
}

export const cutOffError = (): RingMQError =>
  new RingMQError(
    'EARLIER_SEND_FAILED',
    'the message was not sent, because an earlier message of its group has failed; send both again, in order'
  )
