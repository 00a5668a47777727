/**
 * Tells all other brokers who leads the partitions that this one leads: what is new at the end of each turn, everything when a broker
 * comes up, and a part of it every second, so that a word that was lost on the way is missed for half a minute at most.
 */
import type { ActorId, MemberId } from '../../base/domain/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { LeadersAnnounced } from './peer-messages.ts'
import type { LeadersTable, LeaderReport } from './leaders-table.ts'
import type { ControllerOut } from '../../replica/link-messages.ts'

/** Partitions of one message. */
const chunk = 500
/** Everything is said again in about so many rounds, the more at a time the more there is. */
const rounds = 30
const refreshMin = 20

export interface GossipOptions {
  readonly self: MemberId
  readonly leaders: LeadersTable
  /** The links of this actor's thread; undefined: a broker alone. */
  readonly links: ActorId | undefined
  readonly others: () => readonly MemberId[]
  /** See {@link LeadersAnnounced}. */
  readonly threadPorts?: readonly number[] | undefined
}

export class Gossip {
  readonly #options: GossipOptions
  #updates = new Map<string, LeaderReport>()
  /** How many of its partitions were said again in this round. */
  #refreshed = 0

  constructor (options: GossipOptions) {
    this.#options = options
  }

  /** A partition of this broker has a leader, or its group has changed. */
  add (report: LeaderReport, out: Outbox): void {
    if (this.#options.links === undefined) return
    this.#updates.set(`${report.topicId}-${report.partition}`, report)
    out.turnEnd()
  }

  flush (out: Outbox): void {
    if (this.#updates.size === 0) return
    const updates = [...this.#updates.values()]
    this.#updates = new Map()
    for (const member of this.#options.others()) this.#tell(member, updates, out)
  }

  /** A broker has come up: it may know nothing. */
  sendAllTo (member: MemberId, out: Outbox): void {
    const { self, leaders } = this.#options
    this.#tell(member, [...leaders.ledBy(self)], out)
  }

  refresh (out: Outbox): void {
    const { self, leaders, others } = this.#options
    const all = [...leaders.ledBy(self)]
    const count = Math.max(refreshMin, Math.ceil(all.length / rounds))
    if (this.#refreshed >= all.length) this.#refreshed = 0
    const reports = all.slice(this.#refreshed, this.#refreshed + count)
    this.#refreshed += count
    if (reports.length === 0) return
    for (const member of others()) this.#tell(member, reports, out)
  }

  #tell (to: MemberId, leaders: readonly LeaderReport[], out: Outbox): void {
    const { links, threadPorts } = this.#options
    if (links === undefined) return
    // Without any leaders it says which threads can be reached now: others may remember those of an earlier run.
    for (let start = 0; start === 0 || start < leaders.length; start += chunk) {
      const body: LeadersAnnounced = { kind: 'leaders-told', leaders: leaders.slice(start, start + chunk), threadPorts }
      out.tell<ControllerOut>(links, { kind: 'controller-out', to, body })
    }
  }
}
