/**
 * Announces the partitions that this broker leads to all other brokers. Changes are sent in batches as they happen, and
 * a broker that comes up gets the full list. Part of the list is also repeated every second, so that a lost
 * announcement is repaired within half a minute.
 */
import type { ActorId, MemberId } from '../../base/ids.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { LeadersAnnounced } from './peer-messages.ts'
import type { LeadersTable, LeaderReport } from './leaders-table.ts'
import type { ControllerOut } from '../../replication/replica/link-messages.ts'

/** The maximum number of partitions per message. */
const chunk = 500
/**
 * The number of `refresh` calls within which all partitions are announced again. The more partitions this broker leads,
 * the more each call announces.
 */
const rounds = 30
const refreshMin = 20

export interface GossipOptions {
  readonly self: MemberId
  readonly leaders: LeadersTable
  /** The actor that manages this thread's connections to other brokers, or undefined on a standalone broker. */
  readonly links: ActorId | undefined
  readonly others: () => readonly MemberId[]
  /** The client port of each of this broker's threads, if they have any. Sent in {@link LeadersAnnounced}. */
  readonly threadPorts?: readonly number[] | undefined
}

export class Gossip {
  readonly #options: GossipOptions
  #updates = new Map<string, LeaderReport>()
  /** The number of partitions that the current refresh cycle has announced. */
  #refreshed = 0
  readonly #heard = new Set<MemberId>()

  constructor (options: GossipOptions) {
    this.#options = options
  }

  /** Queues an announcement, because a partition on this broker has a new leader or its Raft group has changed. */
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

  /** Sends all announcements to a broker that has just come up and may know none of them. */
  sendAllTo (member: MemberId, out: Outbox): void {
    const { self, leaders } = this.#options
    this.#tell(member, [...leaders.ledBy(self)], out)
  }

  /** A broker ignores a new process until it has reached it, and its first message shows that it has. */
  heard (member: MemberId, out: Outbox): void {
    if (this.#heard.has(member)) return
    this.#heard.add(member)
    this.sendAllTo(member, out)
  }

  refresh (out: Outbox): void {
    const { self, leaders, others } = this.#options
    const all = [...leaders.ledBy(self)]
    const count = Math.max(refreshMin, Math.ceil(all.length / rounds))
    if (this.#refreshed >= all.length) this.#refreshed = 0
    const reports = all.slice(this.#refreshed, this.#refreshed + count)
    this.#refreshed += count
    for (const member of others()) this.#tell(member, reports, out)
  }

  #tell (to: MemberId, leaders: readonly LeaderReport[], out: Outbox): void {
    const { links, threadPorts } = this.#options
    if (links === undefined) return
    // Send one message even if there are no partitions to announce. It carries the client ports of this broker's
    // threads, and the receiver may still have the ports from before this broker restarted.
    for (let start = 0; start === 0 || start < leaders.length; start += chunk) {
      const body: LeadersAnnounced = { kind: 'leaders-told', leaders: leaders.slice(start, start + chunk), threadPorts }
      out.tell<ControllerOut>(links, { kind: 'controller-out', to, body })
    }
  }
}
