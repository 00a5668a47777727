/** The list of tubes. */
import type { VNode } from 'preact'
import type { Tube } from '../../../console/api/schemas/jobs.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Stat, Stats } from '../../components/basics.tsx'
import { Loaded, Page } from '../../components/page.tsx'
import { Filter, numberColumn, Table } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { useList } from '../../state/polling.ts'
import { count, duration, type Known, rate, sum } from '../../text/format.ts'
import { PutJob } from './job-actions.tsx'

export function TubeList (): VNode {
  const tubes = useList(api('GET /tubes'))
  const items = tubes.data?.items
  return <Page title='Jobs' actions={<Opener kind='primary' icon='plus' dialog={<PutJob />}>Put job</Opener>}>
    <JobCounts countOf={state => items && sum(items, tube => tube[state])} />
    <Card>
      <div class='toolbar'>
        <Filter label='Filter tubes' />
      </div>
      <Loaded from={tubes}>
        {({ items }) =>
          <Table<Tube>
            label='Tubes'
            rows={items}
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
                value: tube => tube.name,
                cell: tube =>
                  <>
                    <a href={link('jobs', tube.name)}>{tube.name}</a>
                    <Paused tube={tube} />
                    {tube.findings.some(({ code }) => code === 'no-workers') && <Badge tone='warning'>No worker</Badge>}
                  </>
              },
              numberColumn('Ready', tube => tube.ready, { width: 84 }),
              numberColumn('Reserved', tube => tube.reserved, { width: 92, isMinor: true }),
              numberColumn('Delayed', tube => tube.delayed, { width: 92, isMinor: true }),
              numberColumn('Buried', tube => tube.buried, {
                width: 92,
                cell: ({ name, buried }) =>
                  buried === 0
                    ? 0
                    : <a class='toned bad' href={`${link('jobs', name)}?state=buried`}>{count(buried)}</a>
              }),
              numberColumn('Longest wait', tube => tube.oldestReadyMs, { width: 124, format: duration, isMinor: true }),
              numberColumn('Idle workers', tube => tube.waiting, { isMinor: true }),
              numberColumn('Put', tube => tube.inRate, { width: 84, format: rate, isMinor: true }),
              numberColumn('Finished', tube => tube.outRate, { width: 96, format: rate, isMinor: true })
            ]} />}
      </Loaded>
    </Card>
  </Page>
}

export function JobCounts (
  { countOf }: { countOf: (state: 'ready' | 'reserved' | 'delayed' | 'buried') => Known }
): VNode {
  return <Stats>
    <Stat label='Ready' note='wait for a worker'>{count(countOf('ready'))}</Stat>
    <Stat label='Reserved' note='are being worked on'>{count(countOf('reserved'))}</Stat>
    <Stat label='Delayed' note='are not due yet'>{count(countOf('delayed'))}</Stat>
    <Stat label='Buried' note='failed, and wait for you' tone={Boolean(countOf('buried')) && 'bad'}>
      {count(countOf('buried'))}
    </Stat>
  </Stats>
}

export function Paused ({ tube }: { tube: Tube }): VNode | null {
  return tube.pauseLeftMs > 0 ? <Badge tone='warning'>Paused for {duration(tube.pauseLeftMs)}</Badge> : null
}
