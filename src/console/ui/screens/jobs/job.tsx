/** The panel for one job: its state, why it failed, its result, and its parent and child jobs. */
import type { VNode } from 'preact'
import type { FieldName } from '../../../../protocol/domain/job-fields.ts'
import type { Job, JobStatus } from '../../../api/schemas/jobs.ts'
import { Badge, Facts, Notice, type Tone } from '../../components/basics.tsx'
import { BytesView, Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { Code } from '../../components/code.tsx'
import { Drawer } from '../../components/dialog.tsx'
import { Findings, Loaded } from '../../components/page.tsx'
import { Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { useList, usePolled } from '../../state/polling.ts'
import { count, dateTime, duration } from '../../text/format.ts'
import { JobActions } from './job-actions.tsx'

/** The badge colour for each job state or outcome. Jobs are sorted in this order, those needing attention first. */
const tones = {
  failed: 'bad',
  'child failed': 'bad',
  active: 'info',
  waiting: 'good',
  delayed: undefined,
  blocked: undefined,
  cancelled: 'warning',
  completed: undefined,
  unknown: undefined
} as const satisfies Record<string, Tone | undefined>
const order = Object.keys(tones)

/** The console calls the states what the dashboards of other job queues call them. */
const stateNames = {
  ready: 'waiting',
  reserved: 'active',
  delayed: 'delayed',
  buried: 'failed',
  blocked: 'blocked',
  failed: 'child failed',
  unknown: 'unknown'
} as const

/** Returns a job's state or, if it is done, how it ended: `outcome` in a `Job`, or `verdict` in a `JobStatus`. */
export function stateOf (job: Job | JobStatus): keyof typeof tones {
  if (job.state !== 'done') return stateNames[job.state]
  const end = 'outcome' in job ? job.outcome : job.verdict
  return end === 'cancelled' ? end : end === 'completed' || end === 'done' ? 'completed' : 'failed'
}

export const byAttention = (a: Job | JobStatus, b: Job | JobStatus): number =>
  order.indexOf(stateOf(a)) - order.indexOf(stateOf(b))

export function JobState ({ job }: { job: Job | JobStatus }): VNode {
  return <Badge tone={tones[stateOf(job)]}>{stateOf(job)}</Badge>
}

/** Shows a finished job's result in a table. A missing one reads "empty" if the job succeeded, else "no result". */
export function JobResult ({ job }: { job: Job | JobStatus }): VNode {
  if (job.resultDropped) return <Badge tone='warning'>result dropped</Badge>
  if (job.result !== null) return <Excerpt bytes={job.result} />
  return <span class='muted'>{stateOf(job) === 'completed' ? 'empty' : 'no result'}</span>
}

export function JobDrawer ({ id }: { id: number }): VNode {
  const details = usePolled(api('GET /jobs/:id', { id }))
  const footer = details.data && details.data.state !== 'done' && <JobActions job={details.data} />
  return <Drawer title={`Job ${id}`} parameter='job' footer={footer}>
    <Loaded from={details}>{job => <Details job={job} />}</Loaded>
  </Drawer>
}

function Details ({ job }: { job: Job }): VNode {
  const { hrefWith } = useAddress()
  const { id, state, parent } = job
  const isDone = state === 'done'
  const why = state === 'blocked' ? 'Why this job waits' : 'Why this job failed'
  return <>
    <Findings title={isDone ? 'How this job ended' : why} findings={job.findings} />
    {job.lastError !== null && <Notice tone='bad' title='Last error'>
      <p>
        <code>{job.lastError}</code>
      </p>
    </Notice>}
    {job.stack !== null && <div class='part'>
      <h3>Stack trace</h3>
      <Code label='Stack trace' text={job.stack.replaceAll('\r\n', '\n')} />
    </div>}
    {job.children > 0 && <Children job={job} />}
    <Facts
      facts={{
        State: <JobState job={job} />,
        Tube: <a href={link('jobs', job.tube)}>{job.tube}</a>,
        ...runFacts(job),
        'Idempotency key': job.idempotencyKey !== job.runKey && job.idempotencyKey,
        'Fairness key': job.key,
        'Holds its key': job.holdsKey === true && 'Until it is due, promoted or cancelled',
        'Debounce id': job.debounceId,
        Parent: parent !== null && <a href={hrefWith({ job: parent })}>Job {parent}</a>,
        'If a child fails': job.children > 0 && (job.onChildFailure === 'run' ? 'Runs anyway' : 'Waits for its retry'),
        [isDone ? 'Ended at' : 'Put at']: dateTime(job.createdMs),
        'Due at': job.dueMs !== null && dateTime(job.dueMs),
        'Due in': state === 'delayed' && duration(job.remainingMs),
        'Reservation ends in': state === 'reserved' && duration(job.remainingMs),
        ...Object.fromEntries(Object.values(optionFacts(job, isDone))),
        Attempts: job.attempts,
        ...!isDone && {
          Priority: count(job.priority),
          'Time to run': duration(job.ttrMs),
          Crashes: job.crashes,
          Timeouts: job.timeouts,
          Releases: job.releases,
          'Times failed': job.buries,
          'Times retried or promoted': job.kicks
        }
      }} />
    {job.progress && <BytesView label='Progress' bytes={job.progress} />}
    {job.result && <BytesView label='Result' bytes={job.result} download={api('GET /jobs/:id/result', { id })} />}
    {!isDone && <BytesView label='Body' bytes={job.body} download={api('GET /jobs/:id/body', { id })} />}
  </>
}

/** Returns the label and the text of each option. The key stands with the job's other names. */
const optionFacts = (job: Job, isDone: boolean): Record<Exclude<FieldName, 'key'>, [string, string | false]> => ({
  keepMs: ['Result is kept for', job.keepMs > 0 && duration(isDone ? job.remainingMs : job.keepMs)],
  keepFailedMs: ['Cancelled if failed for', !isDone && job.keepFailedMs > 0 && duration(job.keepFailedMs)]
})

/** Names the schedule that has put the job. It may be of another tube, if the job is a child in a flow. */
function runFacts ({ runKey }: Job): Record<string, VNode | string> {
  if (runKey === null) return {}
  const at = runKey.lastIndexOf('@')
  const name = runKey.slice(0, at)
  return {
    Schedule: <a href={`${link('schedules')}?filter=${encodeURIComponent(name)}`}>{name}</a>,
    'Planned for': dateTime(Number(runKey.slice(at + 1)))
  }
}

/** Lists a job's children. It loads all pages before sorting, so that a failed child is on top whatever its id. */
function Children ({ job }: { job: Job }): VNode {
  const { hrefWith } = useAddress()
  const children = useList(
    api('GET /jobs/:id/children', { id: job.id, query: { limit: 1000, truncate: excerptBytes } })
  )
  return <div class='part'>
    <h3>
      Children
      <span class='muted'>{count(job.unfinishedChildren)} of {count(job.children)} unfinished</span>
    </h3>
    <Loaded from={children}>
      {({ items }) =>
        <Table<JobStatus>
          label='Children'
          rows={items.toSorted(byAttention)}
          keyOf={child => child.id}
          columns={[
            { title: 'Job', width: 80, cell: ({ id }) => <a href={hrefWith({ job: id })}>{id}</a> },
            { title: 'State', width: 116, cell: child => <JobState job={child} /> },
            { title: 'Tube', width: 140, isMinor: true, cell: child => child.tube },
            {
              title: 'Result, progress or error',
              cell: child =>
                child.verdict === 'done'
                  ? <JobResult job={child} />
                  : child.progress === null
                  ? child.lastError
                  : <Excerpt bytes={child.progress} />
            }
          ]} />}
    </Loaded>
  </div>
}
