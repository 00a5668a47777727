/** The checkboxes of a table of jobs, and the actions for the selected ones. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Job } from '../../../api/schemas/jobs.ts'
import { Action, onTube, Opener } from '../../components/action.tsx'
import { Facts, Notice } from '../../components/basics.tsx'
import type { Column } from '../../components/table.tsx'
import { api } from '../../state/api.ts'
import { useShown } from '../../state/shown.ts'
import type { Call } from '../../text/command.ts'
import { plural } from '../../text/format.ts'
import { isInFlow } from './job-actions.tsx'

/** The request that has loaded a table of jobs. */
export type JobList = Call<{ readonly items: readonly Job[] }>

const idsShownMax = 50
const idsText = (ids: readonly number[]): string =>
  ids.slice(0, idsShownMax).join(', ') + (ids.length > idsShownMax ? ', …' : '')

/** An action with a `state` applies only to the selected jobs in that state. */
const changes = [
  { verb: 'Retry', past: 'Retried', action: 'kick', state: 'buried' },
  { verb: 'Promote', past: 'Promoted', action: 'kick', state: 'delayed' },
  { verb: 'Delete', past: 'Deleted', action: 'delete', state: undefined }
] as const

const isSelectable = ({ state, outcome }: Job): boolean => state !== 'reserved' && outcome === null
/** The state is a part of the key, so that a job is no longer selected once an action or a worker has changed it. */
const keyOf = ({ id, state, attempts, kicks }: Job): string => `${id} ${state} ${attempts} ${kicks}`

/** Returns a table's column of checkboxes and the toolbar above it, or nothing if no job can be selected. */
export function useSelection (
  jobs: readonly Job[],
  list: JobList
): { column: Column<Job>, toolbar: VNode } | undefined {
  const [keys, setKeys] = useState<ReadonlySet<string>>(new Set())
  const selectable = jobs.filter(isSelectable)
  if (selectable.length === 0) return undefined
  const selected = selectable.filter(job => keys.has(keyOf(job)))
  const select = (jobs: readonly Job[]): void => setKeys(new Set(jobs.map(keyOf)))
  const isAll = selected.length === selectable.length
  const column: Column<Job> = {
    title: 'Selected',
    width: 44,
    heading: <input
      type='checkbox'
      aria-label='Select all listed jobs'
      checked={isAll}
      indeterminate={selected.length > 0 && !isAll}
      onChange={() => select(isAll ? [] : selectable)} />,
    cell: job =>
      isSelectable(job) && <input
        type='checkbox'
        aria-label={`Select job ${job.id}`}
        checked={keys.has(keyOf(job))}
        onChange={() => select(selected.includes(job) ? selected.filter(one => one !== job) : [...selected, job])} />
  }
  const toolbar = <div class='toolbar selection'>
    <span class='muted'>{selected.length === 0 ? 'No jobs' : plural(selected.length, 'job')} selected</span>
    {changes.map(change => {
      const { verb, action, state } = change
      const chosen = selected.filter(job => job.state === (state ?? job.state))
      return chosen.length > 0 && <Opener
        key={verb}
        kind={action === 'delete' ? 'danger' : undefined}
        dialog={<ChangeJobs change={change} opened={chosen} list={list} />}>
        {verb} {plural(chosen.length, 'job')}
      </Opener>
    })}
  </div>
  return { column, toolbar }
}

/** If it has to ask again, it leaves out the jobs that have changed, as the table's selection does. */
function ChangeJobs (
  { change: { verb, past, action }, opened, list }: {
    change: typeof changes[number]
    opened: readonly Job[]
    list: JobList
  }
): VNode {
  const [jobs, reload] = useShown(opened, list, ({ items }) => {
    const keys = new Set(items.map(keyOf))
    const unchanged = opened.filter(job => keys.has(keyOf(job)))
    return unchanged.length > 0 ? unchanged : undefined
  })
  const ids = jobs.map(({ id }) => id)
  const changed = opened.filter(job => !jobs.includes(job)).map(({ id }) => id)
  const isDelete = action === 'delete'
  return <Action
    title={`${verb} ${plural(jobs.length, 'job')}`}
    submit={verb}
    isDestructive={isDelete}
    needs={onTube(isDelete ? 'Delete' : 'Alter', jobs[0]!.tube)}
    reload={reload}
    call={() => api('PATCH /jobs', { body: { action, ids, states: jobs.map(({ state }) => state) } })}
    done={({ count }) => `${past} ${plural(count, 'job')}.`}
    warning={({ unchanged: { length } }) =>
      length === 0 ? undefined : `${plural(length, 'job')} had already ended or changed state.`}>
    <p>
      {isDelete
        ? 'No worker will get a deleted job. This cannot be undone.'
        : 'Each job runs as soon as a worker is free.'}
    </p>
    <Facts facts={{ Jobs: idsText(ids) }} />
    {changed.length > 0 && <Facts facts={{ 'Left out, because changed or gone': idsText(changed) }} />}
    {isDelete && jobs.some(isInFlow) && <Notice tone='warning' title='A selected job is part of a flow.'>
      Its unfinished descendants are cancelled too, and so is the rest of a flow that needs it.
    </Notice>}
  </Action>
}
