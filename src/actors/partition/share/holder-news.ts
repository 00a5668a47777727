/** What a leader and the group's coordinator tell each other about the holders of locks, along with the saves. */
import type { HolderFacts, HolderReport } from '../../coordinator/groups/share/messages.ts'

export const emptyReport: HolderReport = { overdue: [], renewing: [] }

export class HolderNews {
  /** The largest number of leaders from which a member of the partition fetches, or 0 if it is unknown. */
  leaders = 0
  /** The coordinator's last reply about overdue holders, until the locks have been adapted to it. */
  unread: HolderFacts | undefined
  /** These two collect the next report. */
  readonly overdue = new Set<string>()
  readonly renewing = new Set<string>()

  takeReport (): HolderReport {
    const { overdue, renewing } = this
    if (overdue.size + renewing.size === 0) return emptyReport
    const report = { overdue: [...overdue], renewing: [...renewing] }
    overdue.clear()
    renewing.clear()
    return report
  }

  receive (facts: HolderFacts | undefined): void {
    this.leaders = facts?.leaders ?? 0
    if (facts !== undefined && facts.gone.length + facts.renewing.length > 0) this.unread = facts
  }
}
