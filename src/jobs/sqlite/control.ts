/**
 * Pauses topics, unblocks debounced jobs and expires buried jobs in a SQLite file. A file may hold the leftovers of
 * workers that knew none of these features, so this module also repairs those.
 */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { tooManyPauses } from '../storage/bounds.ts'
import { cancel } from '../storage/flow-rules.ts'
import { limit, type SQLiteFile } from './file.ts'
import type { Head, SQLiteJobs } from './jobs.ts'
import type { SQLiteNodes } from './nodes.ts'
import { sweepJobsMax } from '../storage/storage.ts'

const expiring = "state = 'buried' AND keep_failed_ms IS NOT NULL"

export class SQLiteControl {
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #nodes: SQLiteNodes

  constructor (file: SQLiteFile, jobs: SQLiteJobs, nodes: SQLiteNodes) {
    this.#file = file
    this.#jobs = jobs
    this.#nodes = nodes
  }

  isPaused (topic: string): boolean {
    return this.#file.get('SELECT 1 FROM ringmq_paused WHERE topic = ?', topic) !== undefined
  }

  setPaused (topic: string, isPaused: boolean): void {
    if (isPaused === this.isPaused(topic)) return
    const { count } = this.#file.get<{ count: number }>('SELECT count(*) AS count FROM ringmq_paused')!
    if (isPaused && count >= jobBounds.pausedTubesMax) throw tooManyPauses()
    this.#file.run(
      isPaused ? 'INSERT INTO ringmq_paused VALUES (?)' : 'DELETE FROM ringmq_paused WHERE topic = ?',
      topic
    )
  }

  /** Unblocks debounced jobs that were left waiting when the job ahead of them was ended or released. */
  unblockSuccessors (): void {
    const sql = `
      SELECT id FROM {jobs} AS job INDEXED BY ringmq_jobs_debounced
      WHERE state = 'blocked' AND debounce_id IS NOT NULL AND NOT EXISTS (
        SELECT 1 FROM {jobs} INDEXED BY ringmq_jobs_debounced
        WHERE state = 'reserved' AND topic = job.topic AND debounce_id = job.debounce_id
      ) ${limit}`
    for (const { id } of this.#file.all<Head>(sql, sweepJobsMax)) {
      const successor = this.#nodes.node(id)!
      for (const job of this.#nodes.debounced(successor)) if (job.id !== id) cancel(this.#nodes, job)
      this.#nodes.unblock(successor)
    }
  }

  /** Cancels the jobs that have been buried for their `keepFailedMs`. @returns the time until the next one is due */
  expireBuried (): number {
    const { nowMs } = this.#jobs
    const sql = `SELECT id, wait_ms AS rank FROM {jobs} WHERE ${expiring} ORDER BY wait_ms LIMIT 1`
    for (let left = sweepJobsMax; left > 0; left--) {
      const first = this.#file.get<Head>(sql)
      if (first === undefined) return Infinity
      if (first.rank > nowMs) return first.rank - nowMs
      // This job was buried without an expiry, so its `keepFailedMs` starts now.
      if (first.rank === 0) {
        this.#file.run('UPDATE {jobs} SET wait_ms = ? + keep_failed_ms WHERE id = ?', nowMs, first.id)
      } else cancel(this.#nodes, this.#nodes.node(first.id))
    }
    return 0
  }
}
