/** One tube: its figures, and tabs for its jobs, limits and schedules. */
import type { VNode } from 'preact'
import type { Job } from '../../../console/api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Card, Empty, Segments, Time } from '../../components/basics.tsx'
import { Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { History } from '../../components/history.tsx'
import { Findings, Loaded, Page, Tabs } from '../../components/page.tsx'
import { actionsColumn, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { count } from '../../text/format.ts'
import { tubePlots } from '../plots.ts'
import { Schedules } from '../schedules/schedule-list.tsx'
import { JobActions, KickAll, PauseTube, PutJob } from './job-actions.tsx'
import { byAttention, JobDrawer, JobState, stateOf } from './job.tsx'
import { Hold, Limits } from './limits.tsx'
import { JobCounts } from './tube-list.tsx'

const tabs = { jobs: 'Jobs', limits: 'Limits and keys', schedules: 'Schedules' }
const states: Record<Job['state'] | 'all', string> = {
  all: 'Unfinished',
  ready: 'Ready',
  reserved: 'Reserved',
  delayed: 'Delayed',
  buried: 'Buried',
  blocked: 'Blocked',
  failed: 'Failed',
  done: 'Done'
}
const emptyHints: Partial<Record<keyof typeof states, string>> = {
  blocked: 'A job of a flow is blocked until its children have ended. Put a flow with “ringmq jobs put-flow”.',
  failed: 'A job of a flow is failed while one of its descendants is buried.',
  done: 'A finished job is deleted, unless it keeps its result. Choose “Put job”, and fill in “Keep the result for”.'
}

export function Tube ({ name, tab = 'jobs' }: { name: string, tab: string | undefined }): VNode {
  const { query } = useAddress()
  const details = usePolled(api('GET /tubes/:tube', { tube: name }))
  // A tube ends with its last job, but its schedules stay, and limits can be set before its first job.
  const isEmpty = details.problem?.status === 404
  const tube = details.data
  const content = (): VNode =>
    <>
      <Findings title='This tube needs attention' findings={tube?.findings ?? []} />
      <JobCounts countOf={state => tube?.[state] ?? 0} />
      <Tabs tabs={tabs} current={tab} hrefOf={tab => link('jobs', name, tab)} />
      {tab === 'jobs' && <>
        <Jobs tube={name} hasBuried={Boolean(tube?.buried)} />
        <History plots={tubePlots} subject={name} />
      </>}
      {tab === 'limits' && <Limits name={name} tube={tube} />}
      {tab === 'schedules' && <Schedules of={{ kind: 'tube', name }} />}
    </>
  return <Page
    title={name}
    parent={{ title: 'Jobs', href: link('jobs') }}
    badges={tube && <Hold tube={tube} />}
    actions={
      <>
        {tube && <PauseTube tube={tube} />}
        <Opener kind='primary' icon='plus' dialog={<PutJob tube={name} />}>Put job</Opener>
      </>
    }>
    <Loaded<object> from={isEmpty ? { data: {} } : details}>{content}</Loaded>
    {query.job !== undefined && <JobDrawer key={query.job} id={Number(query.job)} />}
  </Page>
}

function Jobs ({ tube, hasBuried }: { tube: string, hasBuried: boolean }): VNode {
  const { query, change, hrefWith } = useAddress()
  const state = Object.keys(states).find((state): state is Job['state'] => state !== 'all' && state === query.state)
  const isDone = state === 'done'
  const jobs = usePolled(
    api('GET /tubes/:tube/jobs', {
      tube,
      query: { state, limit: state === undefined ? 25 : 500, truncate: excerptBytes }
    })
  )
  return <Card>
    <div class='toolbar'>
      <Segments label='State' options={states} value={state ?? 'all'} onChange={state => change({ state })} />
      {hasBuried && <Opener icon='redo' dialog={<KickAll tube={tube} />}>Kick buried jobs</Opener>}
    </div>
    <Loaded from={jobs}>
      {({ items, total }) =>
        <>
          <Table<Job>
            label='Jobs'
            rows={items.toSorted(byAttention)}
            keyOf={job => job.id}
            empty={
              <Empty icon='jobs' title={`No ${state ?? 'unfinished'} jobs`}>
                {emptyHints[state ?? 'all'] ?? 'Choose “Put job” to add one.'}
              </Empty>
            }
            columns={[
              {
                title: 'Job',
                width: 96,
                value: job => job.id,
                cell: ({ id }) => <a href={hrefWith({ job: id })}>{id}</a>
              },
              {
                title: 'State',
                width: 104,
                value: stateOf,
                cell: job => <JobState job={job} />
              },
              items.some(job => job.key !== null) &&
              { title: 'Key', width: 110, isMinor: true, value: job => job.key ?? '' },
              {
                title: isDone ? 'Result' : 'Body',
                cell: job =>
                  <a class='plain' href={hrefWith({ job: job.id })} tabIndex={-1}>
                    <Excerpt bytes={job.result ?? job.body} />
                  </a>
              },
              { title: 'Last error', isMinor: true, cell: job => job.lastError },
              numberColumn('Attempts', job => job.attempts, { width: 88, isMinor: true }),
              !isDone && numberColumn('Priority', job => job.priority, { width: 84, isMinor: true }),
              numberColumn(isDone ? 'Ended' : 'Put', job => job.createdMs, {
                width: 144,
                isMinor: true,
                cell: job => <Time ms={job.createdMs} />
              }),
              !isDone && { ...actionsColumn<Job>(146, job => <JobActions job={job} />), isMinor: true }
            ]} />
          {total > items.length && <footer>These are the first {count(items.length)} of {count(total)} jobs.</footer>}
        </>}
    </Loaded>
  </Card>
}
