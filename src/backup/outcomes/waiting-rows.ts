/** Finds the delayed messages, half messages, jobs and schedules whose end may lie in lost offsets. */
import { asRanges, type Loss } from '../../backup/losses.ts'
import type { Outcomes } from '../../backup/manifest.ts'
import { amender } from '../apply-outcomes.ts'
import { PagedNumbers } from '../../base/collections/paged-numbers.ts'
import { type Rows, RowState } from '../../storage/pending/rows.ts'
import { PendingStore } from '../../storage/pending/store.ts'
import type { DamagedLog } from './damaged-log.ts'

/** How many ids or names a loss spells out. */
const listedMax = 100

const delayed = 'any delivery, release or cancellation of the delayed messages at these offsets, which wait again'
const half = 'any commit or rollback of the half messages at these offsets, which are undecided again'
const job = 'any completion, deletion or change of these jobs, which may run again'
/** What a hole may have taken from a row, by its state. */
const lossTexts: Partial<Record<number, string>> = {
  [RowState.waiting]: delayed,
  [RowState.held]: delayed,
  [RowState.signal]: 'any effect of the conditions at these offsets, which apply again',
  [RowState.prepared]: half,
  [RowState.inDoubt]: half,
  [RowState.job]: job,
  [RowState.reserved]: job,
  [RowState.buried]: job,
  [RowState.schedule]: 'any run, change or deletion of these schedules',
  [RowState.pause]: 'any end of the pause of these tubes',
  [RowState.limits]: 'any change to the limits of these tubes'
}

/** Replays the log as the restored broker will, and so needs about as much memory for its rows. */
export async function checkWaitingRows (
  log: DamagedLog,
  outcomes: Outcomes,
  holdsJobs: boolean
): Promise<{ readonly ended: number[], readonly losses: Loss[] }> {
  const store = new PendingStore(log.copy.firstOffset, holdsJobs)
  const { rows } = store
  let holeCount = 0
  /** For each row, the number of holes before the last entry that named it. */
  const seenAfter = new PagedNumbers()
  /** The rows that held each unique name at the last hole, by id. A signal holds the key of its target. */
  let holders = new Map<string | undefined, number[]>()
  const superseded = new Set<number>()
  store.watcher = {
    set (row) {
      seenAfter.set(row, holeCount)
      superseded.delete(rows.id(row))
      if (holders.size === 0 || rows.state(row) === RowState.signal) return
      const ids = holders.get(uniqueNameOf(rows, row))
      if (ids?.includes(rows.id(row)) === false) { for (const id of ids.splice(0)) superseded.add(id) }
    },
    ended: (_, id) => superseded.delete(id)
  }
  const amend = amender(outcomes)
  await log.read(batch => {
    for (const part of amend([batch].values())) store.apply(part, 0, 0)
    if (!log.isHole(batch)) return
    holeCount++
    const named = liveRows(rows).filter(row => uniqueNameOf(rows, row) !== undefined).map(row => rows.id(row))
    holders = Map.groupBy(named, id => uniqueNameOf(rows, rows.find(id)))
  })
  const isUnseen = (row: number): boolean => row !== -1 && seenAfter.get(row) < holeCount
  const ended = new Set(superseded.values().filter(id => isUnseen(rows.find(id))))
  const mayHaveEnded = liveRows(rows).filter(row => (log.lacksEnd || isUnseen(row)) && !ended.has(rows.id(row)))
  const losses = Array.from(
    Map.groupBy(mayHaveEnded, row => lossTexts[rows.state(row)]!),
    ([lossText, alike]) => log.loss({ kind: 'pending', text: `${lossText}: ${listOf(rows, alike)}` })
  )
  return { ended: [...ended], losses }
}

/** Omits results and receipts, which only wait for their expiry. */
function* liveRows (rows: Rows): Generator<number> {
  for (let row = 0; row < rows.end; row++) {
    const state = rows.state(row)
    if (state in lossTexts && (state !== RowState.schedule || rows.optional.text(row, 'rule') !== '')) yield row
  }
}

/** Returns a name that the leader gives to only one row at a time. */
function uniqueNameOf (rows: Rows, row: number): string | undefined {
  const state = rows.state(row)
  const tube = rows.jobs?.tube(row)
  const label = labelOf(rows, row)
  if (label !== undefined) return JSON.stringify([state, tube, label])
  const key = (state === RowState.signal && rows.optional.text(row, 'target')) || rows.columns(row).idempotencyKey
  return key === '' || !(state in lossTexts) ? undefined : JSON.stringify([lossTexts[state] === half, tube, key])
}

/** Returns the name by which users know a schedule, a pause or limits. They know other rows by their ids. */
function labelOf (rows: Rows, row: number): string | undefined {
  const state = rows.state(row)
  if (state === RowState.schedule) return rows.optional.text(row, 'name')
  return state === RowState.pause || state === RowState.limits ? rows.jobs!.tube(row) : undefined
}

function listOf (rows: Rows, alike: number[]): string {
  const listed = alike.sort((a, b) => rows.id(a) - rows.id(b)).slice(0, listedMax)
  const more = alike.length > listedMax ? ` and ${alike.length - listedMax} more` : ''
  if (labelOf(rows, alike[0]!) !== undefined) return listed.map(row => labelOf(rows, row)).join(', ') + more
  return asRanges(listed.map(row => rows.id(row))) + (more && `${more} up to ${rows.id(alike.at(-1)!)}`)
}
