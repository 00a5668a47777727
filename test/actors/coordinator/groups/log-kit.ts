/** Groups whose entries go through a log, and whose coordinator may change. */
import type { GroupConfig } from '../../../../src/actors/coordinator/groups/group-config.ts'
import { GroupCoordinator } from '../../../../src/actors/coordinator/groups/group-coordinator.ts'
import type { GroupEntry } from '../../../../src/actors/coordinator/groups/group-entry.ts'
import { GroupTable } from '../../../../src/actors/coordinator/groups/group-table.ts'
import type { GroupMessage } from '../../../../src/actors/coordinator/groups/messages.ts'
import type { Reply } from '../../../../src/runtime/actor.ts'
import { TestLog } from '../../../replication/replica/test-log.ts'
import { type CoordinatorOptions, GroupKit, place } from './group-kit.ts'

export class LogKit extends GroupKit {
  readonly log: TestLog<GroupEntry, GroupTable>
  /** False: nothing is committed until {@link commitAll}. */
  commits = true
  readonly #options: CoordinatorOptions

  constructor (config: Partial<GroupConfig> = {}, more: Partial<CoordinatorOptions> = {}) {
    const log = new TestLog<GroupEntry, GroupTable>(() => new GroupTable())
    let made!: CoordinatorOptions
    super(config, options => {
      made = { ...options, place, ...more }
      return new GroupCoordinator({ ...made, table: log.table, decisions: log })
    })
    this.log = log
    this.#options = made
  }

  override deliver (message: GroupMessage): void {
    super.deliver(message)
    if (this.commits) this.commitAll()
  }

  override hear (reply: Reply): void {
    super.hear(reply)
    if (this.commits) this.commitAll()
  }

  override checkInvariants (): void {
    this.log.table.checkInvariants()
    this.coordinator.checkInvariants(this.log.pending.length === 0)
  }

  /** Commits what was decided, and what follows from that. */
  commitAll (): void {
    while (this.log.pending.length > 0) this.commitOne()
  }

  commitOne (): void {
    this.log.commitOne(this.outbox)
    this.coordinator.settle(this.outbox, this.now)
    this.stepped()
  }

  /**
   * The coordinator is deposed, and the next one begins. @param kept  so many of its decisions are committed
   * nevertheless
   */
  takeOver (kept = 0, inheritedAtMs = 0): void {
    const { log } = this
    const lost = log.lose(this.outbox)
    this.coordinator.deposed(this.outbox)
    this.requests.clear()
    log.succeed(lost.slice(0, kept))
    this.coordinator = new GroupCoordinator({ ...this.#options, inheritedAtMs, table: log.table, decisions: log })
    this.coordinator.led(this.outbox, this.now)
    this.stepped()
    if (this.commits) this.commitAll()
  }

  /** Whether the request was rejected, to be retried at another coordinator. */
  isSentOn (correlation: number): boolean {
    return (this.replies.get(correlation)?.kind as string) === 'undeliverable'
  }
}
