/** The controller's part in backups. On any broker, it describes the current metadata and holds snapshots of it. */
import { noCut } from '../../../protocol/domain/cut-steps.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import { heldBy } from '../../../protocol/domain/internal-topics.ts'
import type { Outbox } from '../../../runtime/actor.ts'
import { Cuts, type Hold, reply } from '../../common/backup/cuts.ts'
import type { BackupStep, CutTopic } from '../../common/backup/messages.ts'
import type { CurrentMetadata } from '../current-metadata.ts'
import type { LeadersTable } from '../leaders-table.ts'
import { noNode } from '../messages.ts'
import type { ControllerOptions } from '../options.ts'
import type { TopicState } from './state.ts'

export class MetadataCuts extends Cuts {
  readonly #entries: ControllerOptions['entries']
  readonly #current: CurrentMetadata
  readonly #leaders: LeadersTable

  constructor ({ replica, entries }: ControllerOptions, current: CurrentMetadata, leaders: LeadersTable) {
    super(replica)
    this.#entries = entries
    this.#current = current
    this.#leaders = leaders
  }

  mark (hold: Hold): boolean {
    hold.bounds = this.appliedBounds()
    hold.snapshot = this.#entries.snapshot()
    return true
  }

  protected override step (request: BackupStep, out: Outbox, now: number): void {
    if (request.step !== 'describe') return super.step(request, out, now)
    if (this.#current.isFull) return reply(request, ErrorCode.NOT_CONTROLLER, out)
    this.#current.read((known, out) => {
      if (!known) return reply(request, ErrorCode.NOT_CONTROLLER, out)
      // A second snapshot must not replace one that the client may be reading.
      if (this.holds.has(request.cutId)) return reply(request, ErrorCode.DUPLICATE_RESOURCE, out)
      const hold = request.cutId === noCut ? undefined : this.hold(request.cutId, out, now)
      if (hold !== undefined) this.mark(hold)
      this.evict(out)
      const { featureLevel, topics } = this.#entries.machine.state
      const metadata = { featureLevel, topics: Array.from(topics.values(), topic => this.#describe(topic)) }
      reply(request, ErrorCode.NONE, out, { bounds: hold?.bounds, metadata })
    })
  }

  #describe (topic: TopicState): CutTopic {
    const { id, name, partitions, slotRelease } = topic
    return {
      name,
      topicId: id,
      holds: heldBy(topic) ?? '',
      slotRelease: `${slotRelease?.generation ?? 0}/${slotRelease?.finished ?? 0}`,
      leaders: partitions.map((_, index) => {
        const report = this.#leaders.get(id, index)
        return (report && this.#entries.machine.state.nodeOf(report.leader)) ?? noNode
      })
    }
  }
}
