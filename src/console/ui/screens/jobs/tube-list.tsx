/** The list of tubes. */
import type { VNode } from 'preact'
import type { Gap } from '../../../api/schemas/common.ts'
import type { Job, Tube } from '../../../api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, type Parent, Stat, Stats } from '../../components/basics.tsx'
import { Page } from '../../components/page.tsx'
import { type Column, Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { count, duration, type Known, rate, sum } from '../../text/format.ts'
import { PutJob } from './job-actions.tsx'
import { Hold } from './limits.tsx'

export function TubeList (): VNode {
  const tubes = useSearchedList(api('GET /tubes'))
  const items = tubes.data?.items
  return <Page title='Jobs' actions={<Opener kind='primary' icon='plus' dialog={<PutJob />}>Put job</Opener>}>
    <JobCounts gaps={tubes.data?.incomplete} countOf={state => items && sum(items, tube => tube[state])} />
    <Card>
      <div class='toolbar'>
        <Filter label='Filter tubes' />
      </div>
      <LoadedTable<Tube>
        label='Tubes'
        from={tubes}
        keyOf={tube => tube.name}
        textOf={tube => tube.name}
        sort='Tube'
        empty={
          <Empty icon='jobs' title='No jobs yet'>
            A tube is a queue of jobs, each of which goes to one worker. It appears with its first job: choose “Put
            job”.
          </Empty>
        }
        columns={[
          {
            title: 'Tube',
            wraps: true,
            value: tube => tube.name,
            cell: tube =>
              <>
                <a href={link('jobs', tube.name)}>{tube.name}</a>
                <Hold tube={tube} isShort />
                {tube.findings.some(({ code }) => code === 'no-workers') && <Badge tone='warning'>No worker</Badge>}
              </>
          },
          numberColumn('Ready', tube => tube.ready, { width: 84 }),
          numberColumn('Reserved', tube => tube.reserved, { width: 92, isMinor: true }),
          numberColumn('Delayed', tube => tube.delayed, { width: 92, isMinor: true }),
          failedColumn,
          numberColumn('Longest wait', tube => tube.oldestReadyMs, { width: 112, format: leastWait, isMinor: true }),
          numberColumn('Idle workers', tube => tube.waiting, { isMinor: true }),
          numberColumn('Put', tube => tube.inRate, { width: 84, format: rate, isMinor: true }),
          numberColumn('Finished', tube => tube.outRate, { width: 96, format: rate, isMinor: true })
        ]} />
    </Card>
  </Page>
}

/** A new leader counts the wait from its election. */
const leastWait = (ms: Known): string => `${ms ? '≥ ' : ''}${duration(ms)}`

/** The number links to a list of the jobs. */
const failedColumn: Column<Tube> = numberColumn('Failed', tube => tube.failed, {
  width: 84,
  cell: ({ name, failed }) =>
    failed === 0 ? 0 : <a class='toned bad' href={`${link('jobs', name)}?state=failed`}>{count(failed)}</a>
})

/** Shows the number of jobs in each state. The notes have no verb, so that they fit a count of 1 too. */
export function JobCounts (
  { countOf, gaps, children }: Parent & { countOf: (state: Job['state']) => Known, gaps?: readonly Gap[] | undefined }
): VNode {
  return <Stats>
    <Stat label='Ready' gaps={gaps} note='waiting for a worker'>{count(countOf('ready'))}</Stat>
    <Stat label='Reserved' gaps={gaps} note='running in a worker'>{count(countOf('reserved'))}</Stat>
    <Stat label='Delayed' gaps={gaps} note='due later'>{count(countOf('delayed'))}</Stat>
    <Stat label='Failed' gaps={gaps} note='buried or held up' tone={Boolean(countOf('failed')) && 'bad'}>
      {count(countOf('failed'))}
    </Stat>
    {Boolean(countOf('blocked')) &&
      <Stat label='Blocked' gaps={gaps} note='waiting for other jobs'>{count(countOf('blocked'))}</Stat>}
    {children}
  </Stats>
}
