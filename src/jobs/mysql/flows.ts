/**
 * Stores flows (trees of jobs) in MySQL. It also finishes jobs, which may affect a flow, a result or a debounce id.
 *
 * The `flows` table lists every job of a flow until the whole flow has finished. Every change to a flow takes locks in
 * the same order: the root job in `flows`, then jobs, then results. So two children that finish together see each
 * other, and a cancellation going down the tree cannot deadlock with a completion going up. Reserving jobs and handling
 * expired timers need no lock on the root, because they never change whether a job is finished, buried or blocked.
 */
import { idsOf, type Session } from './connection.ts'
import type { MySQLDatabase } from './database.ts'
import type { MySQLDebounces } from './debounces.ts'
import { appliesToBlocked, endingOf } from '../storage/flow-rules.ts'
import { deleteStatement, moveStatement, type Sql, unblockStatement } from './moves.ts'
import type { MySQLPuts } from './puts.ts'
import type { Ending, MySQLResults } from './results.ts'
import type { Kind, MySQLTables } from './tables.ts'
import type { AddedJob } from '../storage/storage-control.ts'
import type { ChildFailurePolicy, NewFlowJob } from '../storage/storage-features.ts'
import type { Outcome } from '../storage/storage.ts'

/** A job's position in its flow (a tree of jobs), which never changes. */
interface Place {
  readonly id: number
  readonly root: number
  readonly parent: number | undefined
  readonly runsAnyway: boolean
}

/** What to do with a job if it meets a condition. */
export interface Change {
  readonly condition: Sql
  readonly token?: string | undefined
  readonly outcome: Outcome
  /** Whether cancelling the job also ends related jobs in its flow that workers have already reserved. */
  readonly interrupts?: boolean
  /** Is called after the commit if a release has cancelled the job. */
  readonly onCancelled?: (() => void) | undefined
}

const isUnfinished = "state IN ('open', 'buried')"

export class MySQLFlows {
  readonly #database: MySQLDatabase
  readonly #tables: MySQLTables
  readonly #puts: MySQLPuts
  readonly #results: MySQLResults
  readonly #debounces: MySQLDebounces

  constructor (
    database: MySQLDatabase,
    tables: MySQLTables,
    puts: MySQLPuts,
    results: MySQLResults,
    debounces: MySQLDebounces
  ) {
    this.#database = database
    this.#tables = tables
    this.#puts = puts
    this.#results = results
    this.#debounces = debounces
  }

  async put (jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<AddedJob> {
    return await this.#database.transact(async session => {
      const known = await this.#puts.findUnique(session, jobs.at(-1)!)
      return { id: known ?? await this.insert(session, jobs, onChildFailure), isNew: known === undefined }
    })
  }

  /** Inserts a flow and returns its root's id. The transaction must have found the idempotency key unused. */
  async insert (session: Session, jobs: readonly NewFlowJob[], onChildFailure: ChildFailurePolicy): Promise<number> {
    const parents = new Set(jobs.map(({ parent }) => parent))
    const rows = jobs.map((job, index) => ({
      ...job,
      kind: job.parent === undefined ? 'root' as const : 'child' as const,
      isBlocked: parents.has(index)
    }))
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
  }

  /** Applies an outcome to a job, in a flow or not, if it meets the condition. Returns false if nothing changed. */
  async finish (id: number, change: Change): Promise<boolean> {
    const tables = this.#tables
    // A plain job (no flow, result or debounce id) needs only one statement.
    const { token, outcome, condition: [condition, values] } = change
    const move = moveStatement(tables, id, token, outcome, [`${condition} AND kind IS NULL`, values])
    if ((await this.#database.run(...move)).affectedRows === 1) return true
    const { isChanged, isCancelled } = await this.#database.transact(async session => {
      const locked = await this.#lock(session, id)
      // The job was not found, so no lock is held. Stop here: if its insert commits just now, the code below would
      // change it without the lock.
      if (locked === undefined) return { isChanged: false, isCancelled: false }
      const { place, keys } = locked
      const isChanged = await this.#change(session, id, place, change)
      await this.#debounces.settle(session, keys)
      const isCancelled = isChanged && outcome.to === 'ready' && change.onCancelled !== undefined &&
        (await session.rows(`SELECT id FROM ${tables.jobs} WHERE id = ?`, [id])).length === 0
      return { isChanged, isCancelled }
    })
    if (isCancelled) change.onCancelled!()
    return isChanged
  }

  /** Cancels a job in any state if it meets the condition. @returns false if nothing has changed */
  async cancel (id: number, condition = 'TRUE'): Promise<boolean> {
    return await this.finish(id, { condition: [condition, []], outcome: { to: 'deleted' }, interrupts: true })
  }

  async #change (session: Session, id: number, place: Place | undefined, change: Change): Promise<boolean> {
    const { jobs, flows } = this.#tables
    const { token, outcome, condition: [condition, values], interrupts = false } = change
    const [job] = await session.rows(`SELECT kind, state FROM ${jobs} WHERE id = ? AND ${condition} FOR UPDATE`, [
      id,
      ...values
    ])
    if (job === undefined || (job['state'] === 'blocked' && !appliesToBlocked(outcome))) return false
    const kind = job['kind'] as Kind | null
    const ending = kind === null ? undefined : endingOf(outcome, {
      isHeld: token !== undefined,
      isOrphan: kind === 'orphan',
      parentRunsAnyway: kind === 'child' && place?.runsAnyway === true
    })
    if (ending === undefined) {
      await session.run(...moveStatement(this.#tables, id, token, outcome, ['TRUE', []]))
      if (place !== undefined && (job['state'] === 'buried') !== (outcome.to === 'buried')) {
        await session.run(
          `UPDATE ${flows} SET state = '${outcome.to === 'buried' ? 'buried' : 'open'}' WHERE id = ?`,
          [id]
        )
      }
    } else if (place === undefined) await this.#results.store(session, [id], { ...outcome, state: ending })
    else await this.#end(session, place, { ...outcome, state: ending }, { isOrphan: kind === 'orphan', interrupts })
    return true
  }

  /** Locks the job's flow or its debounce id. No job has both. */
  async #lock (session: Session, id: number): Promise<{ place?: Place, keys: Buffer[] } | undefined> {
    const { jobs, flows } = this.#tables
    const [row] = await session.rows(
      `SELECT root_id, parent_id, runs_anyway, debounce_key FROM ${jobs} LEFT JOIN ${flows} USING (id) WHERE id = ?`,
      [id]
    )
    if (row === undefined) return undefined
    const keys = [row['debounce_key']].filter(key => Buffer.isBuffer(key))
    await this.#debounces.lock(session, keys)
    if (row['root_id'] === null) return { keys }
    const root = Number(row['root_id'])
    await session.rows(`SELECT id FROM ${flows} WHERE id = ? FOR UPDATE`, [root])
    const parent = row['parent_id'] === null ? undefined : Number(row['parent_id'])
    return { keys, place: { id, root, parent, runsAnyway: Number(row['runs_anyway']) === 1 } }
  }

  /** Finishes a job of a flow, stores its result, and unblocks its parent or cancels its relatives as needed. */
  async #end (
    session: Session,
    place: Place,
    ending: Ending,
    { isOrphan, interrupts }: { readonly isOrphan: boolean, readonly interrupts: boolean }
  ): Promise<void> {
    const { flows } = this.#tables
    const { id, root, parent, runsAnyway } = place
    const cancelsOthers = ending.state === 'cancelled' && !isOrphan
    const ended = cancelsOthers ? await this.#cancellable(session, runsAnyway ? id : root, interrupts) : [id]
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
      await session.run(...unblockStatement(this.#tables, [parent!]))
    }
    if (cancelsOthers || isOrphan || id === root) await this.#forgetIfFinished(session, root)
    const released = complete.filter(row =>
      row['state'] === 'finished' && (row['parent_state'] ?? 'finished') === 'finished'
    )
    await this.#results.store(session, ended, ending, idsOf(released))
  }

  /**
   * Locks job `top` and its unfinished descendants, and returns those to cancel. Unless `interrupts` is set, running
   * jobs are not cancelled but marked as 'orphan'.
   */
  async #cancellable (session: Session, top: number, interrupts: boolean): Promise<number[]> {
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
    const orphans = new Set(idsOf(rows.filter(({ state }) => state === 'reserved' && !interrupts)))
    if (orphans.size > 0) {
      await session.run(`UPDATE ${jobs} FORCE INDEX (PRIMARY) SET kind = 'orphan' WHERE id IN (?)`, [[...orphans]])
    }
    // The `flows` table may list a job that was deleted without it. Return the ids of such jobs too, so that
    // cancelling the root job cleans them up.
    return ids.filter(id => !orphans.has(id))
  }

  async #forgetIfFinished (session: Session, root: number): Promise<void> {
    const { flows } = this.#tables
    const ofFlow = `FROM ${flows} FORCE INDEX (by_state) WHERE root_id = ?`
    if ((await session.rows(`SELECT id ${ofFlow} AND ${isUnfinished} LIMIT 1`, [root])).length > 0) return
    // A delete by range would also lock the first row of the next flow.
    const ids = idsOf(await session.rows(`SELECT id ${ofFlow} AND state = 'finished'`, [root]))
    await session.run(...deleteStatement(flows, ['id', 'root_id'], ids))
  }
}
