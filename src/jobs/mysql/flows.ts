/**
 * Stores flows in MySQL, and ends the reservations of all jobs that are not plain.
 *
 * Each job of a flow has a row in the table of flows until the whole flow has finished. Every change to a flow first
 * locks the root's row there, then jobs, and then results. Two children that finish together thus see each other, and a
 * cancellation that walks down the tree cannot deadlock with a completion that walks up. Claims and sweeps take no such
 * lock, because they never change whether a job is finished, buried or blocked.
 */
import type { RingMQError } from '../../client/errors/error.ts'
import type { Row, Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import { heldBy, moveStatement, type Sql } from './moves.ts'
import type { MySQLPuts } from './puts.ts'
import type { Ending, MySQLResults } from './results.ts'
import { type Kind, type MySQLTables, now } from './tables.ts'
import type { ChildFailurePolicy, NewFlowJob } from '../storage-features.ts'
import type { Outcome } from '../storage.ts'

/** A job's place in its flow, which never changes. */
interface Place {
  readonly id: number
  readonly root: number
  readonly parent: number | undefined
  readonly runsAnyway: boolean
}

const isUnfinished = "state IN ('open', 'buried')"
const isExpiredOrphan = `kind = 'orphan' AND sort_key <= ${now}`

export class MySQLFlows {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #puts: MySQLPuts
  readonly #results: MySQLResults

  constructor (database: MySQLDatabase, tables: MySQLTables, puts: MySQLPuts, results: MySQLResults) {
    this.#database = database
    this.#tables = tables
    this.#puts = puts
    this.#results = results
  }

  async put (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    await this.#tables.upgrade()
    const { topic, uniqueId } = jobs.at(-1)!
    const parents = new Set(jobs.map(({ parent }) => parent))
    const rows = jobs.map((job, index) => ({
      ...job,
      kind: job.parent === undefined ? 'root' as const : 'child' as const,
      isBlocked: parents.has(index)
    }))
    return await this.#database.transact(async session => {
      const known = uniqueId === undefined ? undefined : await this.#puts.holderOf(session, topic, uniqueId)
      if (known !== undefined) return known
      const ids = await this.#puts.insert(session, rows, true)
      const root = ids.at(-1)!
      const places = jobs.map(({ parent }, index) => [
        ids[index]!,
        root,
        parent === undefined ? null : ids[parent]!,
        Number(onChildFailure === 'run')
      ])
      await session.run(`INSERT INTO ${this.#tables.flows} (id, root_id, parent_id, runs_anyway) VALUES ?`, [places])
      return root
    })
  }

  /** As `JobStorage.finish`, for a job of any kind. */
  async finish (id: number, token: string | undefined, outcome: Outcome): Promise<boolean> {
    return await this.#finish(id, token, outcome, heldBy(token)).catch(async (error: RingMQError) => {
      if (error.code !== 'QUEUE_FULL' || outcome.to !== 'deleted' || outcome.result === undefined) throw error
      return await this.#finish(id, token, { to: 'deleted', isResultDropped: true }, heldBy(token))
    })
  }

  /** Cancels those of the jobs that are orphans, and whose reservation has expired. */
  async cancelExpiredOrphans (ids: readonly number[]): Promise<void> {
    const rows = await this.#database.rows(
      `SELECT id FROM ${this.#tables.jobs} WHERE id IN (?) AND ${isExpiredOrphan}`,
      [ids]
    )
    for (const id of idsOf(rows)) await this.#finish(id, undefined, { to: 'deleted' }, [isExpiredOrphan, []])
  }

  /** Returns the parents of children, by the child's id. */
  async parentsOf (ids: readonly number[]): Promise<Map<number, number>> {
    if (ids.length === 0) return new Map()
    const rows = await this.#database.rows(`SELECT id, parent_id FROM ${this.#tables.flows} WHERE id IN (?)`, [ids])
    return new Map(rows.map(row => [Number(row['id']), Number(row['parent_id'])]))
  }

  async #finish (id: number, token: string | undefined, outcome: Outcome, [isHeld, holder]: Sql): Promise<boolean> {
    const { jobs, flows } = this.#tables
    return await this.#database.transact(async session => {
      const place = await this.#lockFlow(session, id)
      const [job] = await session.rows(`SELECT kind, state FROM ${jobs} WHERE id = ? AND ${isHeld} FOR UPDATE`, [
        id,
        ...holder
      ])
      if (job === undefined || (job['state'] === 'blocked' && outcome.to !== 'deleted')) return false
      const kind = job['kind'] as Kind | null
      const ending = endingOf(kind, place?.runsAnyway === true, token, outcome)
      if (ending === undefined) {
        await session.run(...moveStatement(this.#tables, id, token, outcome, ['TRUE', []]))
        if (place !== undefined && (job['state'] === 'buried') !== (outcome.to === 'buried')) {
          await session.run(
            `UPDATE ${flows} SET state = '${outcome.to === 'buried' ? 'buried' : 'open'}' WHERE id = ?`,
            [id]
          )
        }
      } else if (place === undefined) await this.#results.store(session, [id], ending)
      else await this.#end(session, place, kind === 'orphan', ending)
      return true
    })
  }

  /** @returns undefined if the job is in no flow */
  async #lockFlow (session: Session, id: number): Promise<Place | undefined> {
    const { flows } = this.#tables
    const [row] = await session.rows(`SELECT root_id, parent_id, runs_anyway FROM ${flows} WHERE id = ?`, [id])
    if (row === undefined) return undefined
    const root = Number(row['root_id'])
    await session.rows(`SELECT id FROM ${flows} WHERE id = ? FOR UPDATE`, [root])
    const parent = row['parent_id'] === null ? undefined : Number(row['parent_id'])
    return { id, root, parent, runsAnyway: Number(row['runs_anyway']) === 1 }
  }

  /** Finishes a job of a flow, with everything that follows from it. */
  async #end (session: Session, place: Place, isOrphan: boolean, ending: Ending): Promise<void> {
    const { jobs, flows } = this.#tables
    const { id, root, parent, runsAnyway } = place
    const cancelsOthers = ending.state === 'cancelled' && !isOrphan
    const ended = cancelsOthers ? await this.#cancellable(session, runsAnyway ? id : root) : [id]
    await session.run(`UPDATE ${flows} FORCE INDEX (PRIMARY) SET state = 'finished' WHERE id IN (?)`, [ended])

    const describe = (where: string): string => `
      SELECT id, state, (SELECT state FROM ${flows} WHERE id = job.parent_id) AS parent_state,
        (SELECT id FROM ${flows} FORCE INDEX (by_parent) WHERE parent_id = job.id AND ${isUnfinished}
          LIMIT 1) AS open_child
      FROM ${flows} AS job ${where} IN (?)`
    const neighbours = await session.rows(
      `${describe('FORCE INDEX (PRIMARY) WHERE id')} UNION ${describe('FORCE INDEX (by_parent) WHERE parent_id')}`,
      [parent === undefined ? ended : [...ended, parent], ended]
    )
    const complete = neighbours.filter(row => row['open_child'] === null)
    if (complete.some(row => Number(row['id']) === parent && row['state'] === 'open')) {
      // If the clock was set back, the parent still waits no longer than its delay.
      await session.run(
        `UPDATE ${jobs} SET state = IF(wait_ms > 0 AND sort_key > ${now}, 'delayed', 'ready'),
          sort_key = IF(state = 'ready', priority, LEAST(sort_key, ${now} + wait_ms)) WHERE id = ?`,
        [parent!]
      )
    }
    if (cancelsOthers || isOrphan || id === root) await this.#forgetIfFinished(session, root)
    const released = complete.filter(row =>
      row['state'] === 'finished' && (row['parent_state'] ?? 'finished') === 'finished'
    )
    await this.#results.store(session, ended, ending, idsOf(released))
  }

  /** Locks the unfinished jobs from `top` down, and makes the reserved ones orphans. @returns the others */
  async #cancellable (session: Session, top: number): Promise<number[]> {
    const { jobs, flows } = this.#tables
    const ids: number[] = []
    for (let level = [top]; level.length > 0;) {
      ids.push(...level)
      level = idsOf(
        await session.rows(
          `SELECT id FROM ${flows} FORCE INDEX (by_parent) WHERE parent_id IN (?) AND ${isUnfinished}`,
          [
            level
          ]
        )
      )
    }
    const rows = await session.rows(`SELECT id, state FROM ${jobs} FORCE INDEX (PRIMARY) WHERE id IN (?) FOR UPDATE`, [
      ids
    ])
    const orphans = new Set(idsOf(rows.filter(({ state }) => state === 'reserved')))
    if (orphans.size > 0) {
      await session.run(`UPDATE ${jobs} FORCE INDEX (PRIMARY) SET kind = 'orphan' WHERE id IN (?)`, [[...orphans]])
    }
    // This includes jobs that an older program has deleted, so that deleting the root clears such a flow away.
    return ids.filter(id => !orphans.has(id))
  }

  async #forgetIfFinished (session: Session, root: number): Promise<void> {
    const { flows } = this.#tables
    const ofFlow = `FROM ${flows} FORCE INDEX (by_state) WHERE root_id = ?`
    if ((await session.rows(`SELECT id ${ofFlow} AND ${isUnfinished} LIMIT 1`, [root])).length > 0) return
    // A delete by range would also lock the first row of the next flow.
    const ids = idsOf(await session.rows(`SELECT id ${ofFlow} AND state = 'finished'`, [root]))
    await session.run(`DELETE ${flows} FROM ${flows} FORCE INDEX (PRIMARY) WHERE id IN (?)`, [ids])
  }
}

const idsOf = (rows: readonly Row[]): number[] => rows.map(row => Number(row['id']))

/** Returns how a job finishes, or undefined if it moves or is deleted as a plain job is. */
function endingOf (
  kind: Kind | null,
  runsAnyway: boolean,
  token: string | undefined,
  outcome: Outcome
): Ending | undefined {
  if (kind === null) return undefined
  if (outcome.to === 'deleted') {
    if (token === undefined) return { state: 'cancelled' }
    return { state: 'done', result: outcome.result, isResultDropped: outcome.isResultDropped }
  }
  if (kind === 'orphan') return { state: 'cancelled' }
  return outcome.to === 'buried' && kind === 'child' && runsAnyway
    ? { state: 'failed', error: outcome.error }
    : undefined
}
