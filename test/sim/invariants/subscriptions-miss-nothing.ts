/**
 * A fetch session does not stay silent about a partition that has new records, new offsets or another leader. A
 * scenario also checks that it gets nothing after it has lost its right.
 */
import type { GroupView } from '../group-view.ts'
import type { Invariant, Violate } from '../invariant.ts'
import type { SessionSeen } from '../offset-observations.ts'
import { stableEndOf, visibleEndOf } from '../offset-view.ts'

/** A replica holds requests for a second during a leadership transfer, and one response may be very late. */
const silenceMsMax = 2500
const silentResponsesMax = 4

export class SubscriptionsMissNothing implements Invariant {
  readonly #violate: (message: string) => void
  /** When the responses came that should have named a partition, by client, broker and partition. */
  readonly #silences = new Map<string, number[]>()

  constructor (violate: Violate) {
    this.#violate = message => violate('SubscriptionsMissNothing', message)
  }

  sessionSeen (group: GroupView, seen: SessionSeen): void {
    const { who, atMs, isOmitted } = seen
    const missed = isOmitted ? missedIn(group, seen) : undefined
    const times = missed === undefined ? [] : [...this.#silences.get(who) ?? [], atMs]
    this.#silences.set(who, times)
    if (times.length > silentResponsesMax && atMs - times[0]! > silenceMsMax) {
      this.#violate(`${who}: ${times.length} responses of a session have omitted ${missed}`)
    }
  }
}

function missedIn (group: GroupView, seen: SessionSeen): string | undefined {
  const { position, settledEnd, committedOnly, isEmpty, toldStart, toldEnd } = seen
  if (seen.needsLeader && hasSteppedDown(group, seen.broker)) return 'the new leader'
  const end = visibleEndOf(group, settledEnd)
  if (end > Math.max(toldEnd, group.cleanTo)) return `the end offset ${end}`
  const start = visibleEndOf(group, Math.min(settledEnd, group.replicas.get(seen.broker)?.log.logStartOffset ?? 0))
  if (start > Math.max(toldStart, group.cleanTo)) return `the start offset ${start}`
  const readable = committedOnly ? visibleEndOf(group, stableEndOf(group, settledEnd)) : end
  return isEmpty && readable > Math.max(position, group.cleanTo) ? `the records at ${position}` : undefined
}

function hasSteppedDown (group: GroupView, broker: number): boolean {
  const replica = group.replicas.get(broker)
  // A group's only voter serves reads even before it is elected.
  return replica?.role !== 'leader' && replica?.configurations.at(-1)?.configuration.voters.length !== 1
}
