/** One tube: its figures, and tabs for its jobs, limits and schedules. */
import type { VNode } from 'preact'
import { Opener } from '../../components/action.tsx'
import { Stat } from '../../components/basics.tsx'
import { History } from '../../components/history.tsx'
import { Findings, Loaded, Page, Tabs } from '../../components/page.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { count } from '../../text/format.ts'
import { tubePlots } from '../plots.ts'
import { Schedules } from '../schedules/schedule-list.tsx'
import { PauseTube, PutJob } from './job-actions.tsx'
import { type CountOf, Jobs } from './job-list.tsx'
import { JobDrawer } from './job.tsx'
import { Hold, Limits } from './limits.tsx'
import { JobCounts } from './tube-list.tsx'

const tabs = { jobs: 'Jobs', limits: 'Limits and keys', schedules: 'Schedules' }

export function Tube ({ name, tab = 'jobs' }: { name: string, tab: string | undefined }): VNode {
  const { query } = useAddress()
  const details = usePolled(api('GET /tubes/:tube', { tube: name, query: { emptied: true } }))
  // The API may answer 404 for a tube without jobs. Show an empty tube instead of an error, because the tube can still
  // have schedules, and the user can still set its limits.
  const isEmpty = details.problem?.status === 404
  const tube = details.data
  const countOf: CountOf = state => tube?.[state] ?? 0
  const content = (): VNode =>
    <>
      <Findings title='This tube needs attention' findings={tube?.findings ?? []} />
      <JobCounts countOf={countOf}>
        <Stat label='Completed' note='since restart or failover'>{count(tube?.completed)}</Stat>
      </JobCounts>
      <Tabs tabs={tabs} current={tab} hrefOf={tab => link('jobs', name, tab)} />
      {tab === 'jobs' && <>
        <Jobs tube={name} countOf={countOf} />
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
        {(tube || isEmpty) &&
          <Opener icon={tube?.pauseLeftMs ? 'play' : 'pause'} dialog={<PauseTube name={name} opened={tube} />}>
            {tube?.pauseLeftMs ? 'Resume' : 'Pause'}
          </Opener>}
        <Opener kind='primary' icon='plus' dialog={<PutJob tube={name} />}>Put job</Opener>
      </>
    }>
    <Loaded<object> from={isEmpty ? { data: {} } : details}>{content}</Loaded>
    {query.job !== undefined && <JobDrawer key={query.job} id={Number(query.job)} />}
  </Page>
}
