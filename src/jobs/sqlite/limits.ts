/**
 * Fairness keys and topic limits in a SQLite file. `ringmq_lanes` has a row for each key that has ready jobs, and is
 * neither held nor throttled.
 */
import type { RecentStarts } from '../../base/rate-window.ts'
import { keyRateOf } from '../../protocol/domain/key-rate.ts'
import { limitedTopicsMax } from '../storage/bounds.ts'
import {
  claimFairly,
  type FairTopic,
  hasLimits,
  type Lane,
  type Limited,
  nextTokenMs,
  RateCharges,
  tokensAt,
  tooManyLimits,
  unlimited,
  withLimits
} from '../storage/fair-claim.ts'
import { KeyRates } from '../storage/key-rates.ts'
import { SQLiteKeyUsages } from './key-usages.ts'
import { limit, type SQLiteFile } from './file.ts'
import type { Ready, SQLiteJobs } from './jobs.ts'
import type { StoredJob } from '../storage/storage.ts'
import type { StoredLimits } from '../storage/storage-features.ts'

export class SQLiteLimits {
  readonly #file: SQLiteFile
  readonly #jobs: SQLiteJobs
  readonly #charges = new RateCharges()
  readonly #keyRates: KeyRates

  constructor (file: SQLiteFile, jobs: SQLiteJobs) {
    this.#file = file
    this.#jobs = jobs
    const usages = new SQLiteKeyUsages(file, jobs, (topic, key) => {
      if (key !== '') this.updateLane(topic, key)
    })
    this.#keyRates = new KeyRates(usages)
  }

  of (topic: string): Limited {
    const sql = `
      SELECT limits, tokens, at_ms AS atMs, starts
      FROM ringmq_limits LEFT JOIN ringmq_windows USING (topic, limits) WHERE topic = ?`
    const row = this.#file.get<{ limits: string, tokens: number, atMs: number, starts: string | null }>(sql, topic)
    if (row === undefined) return unlimited
    const { tokens, atMs } = row
    const limits = JSON.parse(row.limits) as StoredLimits
    if (row.starts === null) return { limits, tokens, atMs }
    const starts = JSON.parse(row.starts) as RecentStarts
    // After the clock was set back, job start times can lie in the future. Cap them at `atMs`, which is corrected.
    for (const start of starts) start[0] = Math.min(start[0], atMs)
    return { limits: { ...limits, isStrict: true }, tokens, atMs, starts }
  }

  set (topic: string, limits: StoredLimits): void {
    const before = this.of(topic)
    this.#keyRates.change(topic, keyRateOf(before.limits), keyRateOf(limits), this.#jobs.nowMs)
    if (limits.isStrict !== true) this.#file.run('DELETE FROM ringmq_windows WHERE topic = ?', topic)
    if (!hasLimits(limits)) {
      if (before !== unlimited) this.#file.run('DELETE FROM ringmq_limits WHERE topic = ?', topic)
      return
    }
    const { count } = this.#file.get<{ count: number }>('SELECT count(*) AS count FROM ringmq_limits')!
    if (before === unlimited && count >= limitedTopicsMax) throw tooManyLimits()
    this.#store(topic, withLimits(before, limits, this.#jobs.nowMs))
  }

  /** Whether reserving jobs from this topic must take fairness keys or limits into account. */
  applyTo (topic: string): boolean {
    return this.#hasLanes(topic) || this.of(topic) !== unlimited || this.#waits(topic, '')
  }

  claim (topics: readonly string[], count: number, token: string): StoredJob[] {
    const { nowMs } = this.#jobs
    const claimed: StoredJob[] = []
    const views = topics.map((topic): FairTopic & { readonly limited: Limited } => {
      const limited = this.of(topic)
      const keyRate = keyRateOf(limited.limits)
      const reserved = this.#reservedByKey(topic)
      return {
        limited,
        limits: limited.limits,
        tokens: tokensAt(limited, nowMs),
        reserved,
        // A claim looks no further than at this many keys.
        lanes: () => this.#lanes(topic, count + reserved.size),
        head: key => this.#head(topic, key),
        reserve: (id, key) => {
          claimed.push(this.#jobs.reserve(id, token))
          this.#serve(topic, key)
          if (keyRate === undefined) return
          this.#keyRates.charge(topic, key, keyRate, nowMs)
          this.#charges.note(topic, token, nowMs)
        }
      }
    })
    for (const [index, taken] of claimFairly(views, count).entries()) {
      const { limited, tokens } = views[index]!
      const topic = topics[index]!
      if (taken > 0 && tokens < Infinity) this.#store(topic, this.#charges.charge(limited, topic, token, taken, nowMs))
    }
    return claimed
  }

  /** Refunds the rate of one job that was claimed with this token, and that no handler has got. */
  refund (topic: string, key: string, token: string): void {
    const [before, { nowMs }] = [this.of(topic), this.#jobs]
    this.#keyRates.refund(topic, key, keyRateOf(before.limits), this.#charges.timeOf(topic, token), nowMs)
    const limited = this.#charges.refund(before, topic, token, nowMs)
    if (limited !== undefined) this.#store(topic, limited)
  }

  /** Opens the keys whose rates allow another job, and returns the time until the next one does. */
  sweepKeys (): number {
    return this.#keyRates.sweep(this.#jobs.nowMs)
  }

  nextTokenMs (topics: readonly string[]): number {
    return topics.reduce((waitMs, topic) => {
      const tokenMs = nextTokenMs(this.of(topic), this.#jobs.nowMs)
      return tokenMs < waitMs && (this.#hasLanes(topic) || this.#head(topic, '') !== undefined) ? tokenMs : waitMs
    }, Infinity)
  }

  /** Updates `ringmq_lanes` after a fairness key's ready jobs have changed. The key keeps its round-robin position. */
  updateLane (topic: string, key: string): void {
    const head = this.#head(topic, key)
    if (head === undefined) return this.#removeLane(topic, key)
    const sql = `
      INSERT INTO ringmq_lanes (topic, key, priority) VALUES (?, ?, ?)
      ON CONFLICT DO UPDATE SET priority = excluded.priority WHERE priority <> excluded.priority`
    this.#file.run(sql, topic, key, head.rank)
  }

  #serve (topic: string, key: string): void {
    const priority = key === '' ? null : this.#head(topic, key)?.rank
    if (priority === undefined) return this.#removeLane(topic, key)
    if (key === '' && !this.#hasLanes(topic)) return
    this.#file.run('REPLACE INTO ringmq_lanes (topic, key, priority) VALUES (?, ?, ?)', topic, key, priority)
  }

  #removeLane (topic: string, key: string): void {
    const sql = 'DELETE FROM ringmq_lanes WHERE topic = ? AND key = ?'
    if (this.#file.run(sql, topic, key) === 1 && !this.#hasLanes(topic)) this.#file.run(sql, topic, '')
  }

  #hasLanes (topic: string): boolean {
    return this.#file.get("SELECT 1 FROM ringmq_lanes WHERE topic = ? AND key > '' LIMIT 1", topic) !== undefined
  }

  *#lanes (topic: string, count: number): Generator<Lane> {
    const keyless = this.#head(topic, '')
    if (keyless !== undefined) {
      const last = this.#file.get<Lane>("SELECT served FROM ringmq_lanes WHERE topic = ? AND key = ''", topic)
      yield { key: '', priority: keyless.rank, served: last?.served ?? 0 }
    }
    const sql = `
      SELECT key, priority, served FROM ringmq_lanes WHERE topic = ? AND priority >= 0
      ORDER BY priority, served ${limit}`
    yield* this.#file.all<Lane>(sql, topic, count)
  }

  /** Whether a fairness key is throttled or held. */
  #waits (topic: string, key: string): boolean {
    const sql = `
      SELECT 1 FROM ringmq_key_usages WHERE topic = ? AND key = ? AND is_throttled = 1 UNION ALL
      SELECT 1 FROM {jobs} INDEXED BY ringmq_jobs_holding
      WHERE topic = ? AND key IS ? AND state = 'delayed' AND holds_key = 1 LIMIT 1`
    return this.#file.get(sql, topic, key, topic, key || null) !== undefined
  }

  #head (topic: string, key: string): Ready | undefined {
    return this.#waits(topic, key) ? undefined : this.#jobs.heads(topic, key, 1)[0]
  }

  /** Counts the reserved jobs per fairness key. Only running jobs are read, so recounting each time is cheap. */
  #reservedByKey (topic: string): Map<string, number> {
    const sql = `
      SELECT coalesce(key, '') AS key, count(*) AS count FROM {jobs} WHERE topic = ? AND state = 'reserved' GROUP BY 1`
    return new Map(this.#file.all<{ key: string, count: number }>(sql, topic).map(({ key, count }) => [key, count]))
  }

  #store (topic: string, { limits, tokens, atMs, starts }: Limited): void {
    const text = JSON.stringify({ ...limits, isStrict: undefined })
    this.#file.run('REPLACE INTO ringmq_limits VALUES (?, ?, ?, ?)', topic, text, tokens, atMs)
    if (starts === undefined) return
    this.#file.run('REPLACE INTO ringmq_windows VALUES (?, ?, ?)', topic, text, JSON.stringify(starts))
  }
}
