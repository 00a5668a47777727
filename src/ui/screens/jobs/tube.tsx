/** One tube with its jobs, and one job with the reasons for its failure. */
import type { VNode } from 'preact'
import type { Job, Tube as TubeDetails } from '../../../console/api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Facts, Notice, Segments, Time } from '../../components/basics.tsx'
import { BytesView, Excerpt, excerptBytes } from '../../components/bytes.tsx'
import { Dialog } from '../../components/dialog.tsx'
import { History } from '../../components/history.tsx'
import { Findings, Loaded, Page } from '../../components/page.tsx'
import { actionsColumn, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { count, dateTime, duration } from '../../text/format.ts'
import { tubePlots } from '../plots.ts'
import { JobActions, KickAll, PauseTube, PutJob } from './job-actions.tsx'
import { JobCounts, Paused } from './tube-list.tsx'

const states = { all: 'All', ready: 'Ready', reserved: 'Reserved', delayed: 'Delayed', buried: 'Buried' }
const tones = {
  ready: 'good',
  reserved: 'info',
  delayed: undefined,
  buried: 'bad',
  blocked: undefined,
  failed: 'bad',
  done: undefined
} as const
/** The jobs that need attention come first. */
const stateOrder = ['buried', 'failed', 'reserved', 'ready', 'delayed', 'blocked']

export function Tube ({ name }: { name: string }): VNode {
  const { query } = useAddress()
  const details = usePolled(api('GET /tubes/:tube', { tube: name }))
  return <Page
    title={name}
    parent={{ title: 'Jobs', href: link('jobs') }}
    badges={details.data && <Paused tube={details.data} />}
    actions={
      <>
        {details.data && <PauseTube tube={details.data} />}
        <Opener kind='primary' icon='plus' dialog={<PutJob tube={name} />}>Put job</Opener>
      </>
    }>
    <Loaded from={details}>
      {tube =>
        <>
          <Findings title='This tube needs attention' findings={tube.findings} />
          <JobCounts countOf={state => tube[state]} />
          <Jobs tube={tube} />
          <History plots={tubePlots} subject={name} />
        </>}
    </Loaded>
    {query.job !== undefined && <JobDrawer key={query.job} id={Number(query.job)} />}
  </Page>
}

function Jobs ({ tube }: { tube: TubeDetails }): VNode {
  const { query, change, hrefWith } = useAddress()
  const state = (['ready', 'reserved', 'delayed', 'buried'] as const).find(state => state === query.state)
  const jobs = usePolled(
    api('GET /tubes/:tube/jobs', {
      tube: tube.name,
      query: { state, limit: state === undefined ? 25 : 500, truncate: excerptBytes }
    })
  )
  return <Card>
    <div class='toolbar'>
      <Segments label='State' options={states} value={state ?? 'all'} onChange={state => change({ state })} />
      {tube.buried > 0 && <Opener icon='redo' dialog={<KickAll tube={tube.name} />}>Kick buried jobs</Opener>}
    </div>
    <Loaded from={jobs}>
      {({ items, total }) =>
        <>
          <Table<Job>
            label='Jobs'
            rows={items.toSorted((a, b) => stateOrder.indexOf(a.state) - stateOrder.indexOf(b.state))}
            keyOf={job => job.id}
            empty={
              <Empty icon='jobs' title={`No ${state ?? ''} jobs`}>
                Finished jobs are deleted. Choose “Put job” to add one.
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
                value: job => job.state,
                cell: job => <Badge tone={tones[job.state]}>{job.state}</Badge>
              },
              {
                title: 'Body',
                cell: job =>
                  <a class='plain' href={hrefWith({ job: job.id })} tabIndex={-1}>
                    <Excerpt bytes={job.body} />
                  </a>
              },
              { title: 'Last error', isMinor: true, cell: job => job.lastError },
              numberColumn('Attempts', job => job.attempts, { width: 88, isMinor: true }),
              numberColumn('Priority', job => job.priority, { width: 84, isMinor: true }),
              numberColumn('Put', job => job.createdMs, {
                width: 144,
                isMinor: true,
                cell: job => <Time ms={job.createdMs} />
              }),
              { ...actionsColumn<Job>(146, job => <JobActions job={job} />), isMinor: true }
            ]} />
          {total > items.length && <footer>These are the first {count(items.length)} of {count(total)} jobs.</footer>}
        </>}
    </Loaded>
  </Card>
}

function JobDrawer ({ id }: { id: number }): VNode {
  const { change } = useAddress()
  const details = usePolled(api('GET /jobs/:id', { id }))
  return <Dialog kind='drawer' title={`Job ${id}`} onClose={() => change({ job: undefined })}>
    <div class='body'>
      <Loaded from={details}>
        {job =>
          <>
            <Findings title='Why this job failed' findings={job.findings} />
            {job.lastError !== null && <Notice tone='bad' title='Last error'>
              <p>
                <code>{job.lastError}</code>
              </p>
            </Notice>}
            <Facts
              facts={{
                State: <Badge tone={tones[job.state]}>{job.state}</Badge>,
                Tube: job.tube,
                'Put at': dateTime(job.createdMs),
                Priority: count(job.priority),
                'Time to run': duration(job.ttrMs),
                'Due in': job.state === 'delayed' && duration(job.remainingMs),
                'Reservation ends in': job.state === 'reserved' && duration(job.remainingMs),
                Attempts: job.attempts,
                Crashes: job.crashes,
                Timeouts: job.timeouts,
                Releases: job.releases,
                Buries: job.buries,
                Kicks: job.kicks
              }} />
            <BytesView label='Body' bytes={job.body} download={api('GET /jobs/:id/body', { id })} />
          </>}
      </Loaded>
    </div>
    {details.data && details.data.state !== 'reserved' && <footer>
      <JobActions job={details.data} />
    </footer>}
  </Dialog>
}
