/** The list of tubes. */
import type { VNode } from 'preact'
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
  const hasFailed = items?.some(tube => tube.failed > 0) ?? false
  return <Page title='Jobs' actions={<Opener kind='primary' icon='plus' dialog={<PutJob />}>Put job</Opener>}>
    <JobCounts countOf={state => items && sum(items, tube => tube[state])} />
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
          numberColumn('Waiting', tube => tube.ready, { width: 84 }),
          numberColumn('Active', tube => tube.reserved, { width: 92, isMinor: true }),
          numberColumn('Delayed', tube => tube.delayed, { width: 92, isMinor: true }),
          hasFailed && { ...troubleColumn('Child failed', 'failed'), width: 108, isMinor: true },
          troubleColumn('Failed', 'buried'),
          numberColumn('Longest wait', tube => tube.oldestReadyMs, { width: 112, format: duration, isMinor: true }),
          numberColumn('Idle workers', tube => tube.waiting, { isMinor: true }),
          numberColumn('Put', tube => tube.inRate, { width: 84, format: rate, isMinor: true }),
          numberColumn('Finished', tube => tube.outRate, { width: 96, format: rate, isMinor: true })
        ]} />
    </Card>
  </Page>
}

/** A table column that shows each tube's number of jobs in a state. The number links to a list of the jobs. */
function troubleColumn (title: string, state: Job['state']): Column<Tube> {
  return numberColumn(title, tube => tube[state], {
    width: 84,
    cell: tube =>
      tube[state] === 0
        ? 0
        : <a class='toned bad' href={`${link('jobs', tube.name)}?state=${state}`}>{count(tube[state])}</a>
  })
}

/** Shows the number of jobs in each state. The notes have no verb, so that they fit a count of 1 too. */
export function JobCounts ({ countOf, children }: Parent & { countOf: (state: Job['state']) => Known }): VNode {
  const ifAny = (state: Job['state'], label: string, note: string, tone?: 'bad'): VNode | false =>
    Boolean(countOf(state)) && <Stat label={label} note={note} tone={tone}>{count(countOf(state))}</Stat>
  return <Stats>
    <Stat label='Waiting' note='ready for a worker'>{count(countOf('ready'))}</Stat>
    <Stat label='Active' note='reserved by a worker'>{count(countOf('reserved'))}</Stat>
    <Stat label='Delayed' note='due later'>{count(countOf('delayed'))}</Stat>
    <Stat label='Failed' note='set aside until retried' tone={Boolean(countOf('buried')) && 'bad'}>
      {count(countOf('buried'))}
    </Stat>
    {ifAny('blocked', 'Blocked', 'waiting for other jobs')}
    {ifAny('failed', 'Child failed', 'waiting for a failed child', 'bad')}
    {children}
  </Stats>
}
