/** What the backup trial has checked and found. The trial goes on after a problem, so one run shows all of them. */
import type { Counts } from './load.ts'

export class Report {
  readonly counts: Counts = {}
  readonly problems: string[] = []
  /** In the phase without faults: the longest pause that a backup reported, and kafkajs's longest transaction. */
  readonly calm = { pauseMs: 0, transactionMs: 0 }
  readonly print: (line: string) => void

  constructor (print: (line: string) => void) {
    this.print = print
  }

  add (counts: Counts): void {
    for (const [what, count] of Object.entries(counts)) this.counts[what] = (this.counts[what] ?? 0) + count
  }

  fail (where: string, error: unknown): void {
    this.problems.push(`${where}: ${error instanceof Error ? error.message : String(error)}`)
    this.print(`not ok  ${this.problems.at(-1)}`)
  }
}
