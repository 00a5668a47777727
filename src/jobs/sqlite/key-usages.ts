/** How much of their rates the fairness keys have used, in a SQLite file. */
import type { KeyUsage, KeyUsages } from '../storage/key-rates.ts'
import type { SQLiteFile } from './file.ts'
import type { SQLiteJobs } from './jobs.ts'

export class SQLiteKeyUsages implements KeyUsages {
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #onChange: (topic: string, key: string) => void

  constructor (file: SQLiteFile, jobs: SQLiteJobs, onChange: (topic: string, key: string) => void) {
    this.#file = file
    this.#jobs = jobs
    this.#onChange = onChange
  }

  get (topic: string, key: string): KeyUsage | undefined {
    return this.#select('WHERE topic = ? AND key = ?', topic, key)[0]
  }

  of (topic: string): KeyUsage[] {
    return this.#select('WHERE topic = ?', topic)
  }

  first (): KeyUsage | undefined {
    return this.#select('ORDER BY at_ms + due_ms LIMIT 1')[0]
  }

  set (topic: string, key: string, usage: KeyUsage | undefined): void {
    const { nowMs } = this.#jobs
    if (usage === undefined) this.#file.run('DELETE FROM ringmq_key_usages WHERE topic = ? AND key = ?', topic, key)
    else {
      const values = [nowMs, usage.wholeAt - nowMs, usage.dueAt - nowMs, Number(usage.isThrottled)]
      this.#file.run('REPLACE INTO ringmq_key_usages VALUES (?, ?, ?, ?, ?, ?)', topic, key, ...values)
    }
    this.#onChange(topic, key)
  }

  #select (clause: string, ...values: string[]): KeyUsage[] {
    const sql = `
      SELECT topic, key, at_ms + whole_ms AS wholeAt, at_ms + due_ms AS dueAt, is_throttled AS isThrottled
      FROM ringmq_key_usages ${clause}`
    const rows = this.#file.all<Omit<KeyUsage, 'isThrottled'> & { isThrottled: number }>(sql, ...values)
    return rows.map(row => ({ ...row, isThrottled: row.isThrottled === 1 }))
  }
}
