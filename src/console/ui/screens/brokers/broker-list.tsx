/** The brokers of the cluster, and the partitions that are moving between them. */
import type { VNode } from 'preact'
import type { Broker, ListedMove } from '../../../api/schemas/cluster.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Facts, Meter, Stat, Stats } from '../../components/basics.tsx'
import { Page } from '../../components/page.tsx'
import { actionsColumn, Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { api, link, seen } from '../../state/api.ts'
import { useList, usePolled } from '../../state/polling.ts'
import { useSearchedList } from '../../state/search.ts'
import { useShown } from '../../state/shown.ts'
import { count, sum, unknown } from '../../text/format.ts'
import { moveColumns } from './broker-actions.tsx'
import { Placement, Rebalance } from './placement.tsx'

export function BrokerList (): VNode {
  const { data: cluster } = usePolled(api('GET /cluster'))
  const brokers = useList(api('GET /brokers'))
  return <Page
    title='Brokers'
    actions={
      <>
        <a class='button' href={link('brokers', 'defaults')}>Defaults of topics</a>
        {(cluster?.brokers ?? 0) > 1 && <Opener dialog={<Rebalance />}>Rebalance</Opener>}
      </>
    }>
    <Placement />
    <Stats>
      <Stat label='Brokers up' tone={cluster && cluster.brokersUp < cluster.brokers && 'bad'}>
        {count(cluster?.brokersUp)} of {count(cluster?.brokers)}
      </Stat>
      <Stat label='Partitions' note='with internal topics'>{count(cluster?.partitions)}</Stat>
      <Stat label='Leaderless' tone={Boolean(cluster?.leaderless) && 'bad'}>{count(cluster?.leaderless)}</Stat>
      <Stat label='Under-replicated' tone={Boolean(cluster?.underReplicated) && 'warning'}>
        {count(cluster?.underReplicated)}
      </Stat>
      <Stat label='Feature level'>{count(cluster?.featureLevel)}</Stat>
    </Stats>
    <Card>
      <LoadedTable<Broker>
        label='Brokers'
        from={brokers}
        keyOf={broker => broker.id}
        sort='Id'
        columns={[
          { title: 'Id', width: 60, value: broker => broker.id },
          {
            title: 'Name',
            value: broker => broker.name,
            cell: ({ id, name }) => <a href={link('brokers', id)}>{name || `Broker ${id}`}</a>
          },
          {
            title: 'State',
            width: 156,
            value: broker => broker.state,
            cell: broker => <BrokerBadges broker={broker} />
          },
          { title: 'Address', isMinor: true, value: ({ host, port }) => `${host}:${port}` },
          { title: 'Version', width: 80, isMinor: true, value: broker => broker.version ?? unknown },
          numberColumn('Leaders', broker => broker.leaders, { width: 80, isMinor: true }),
          numberColumn('Replicas', broker => broker.replicas, { width: 84, isMinor: true }),
          {
            title: 'Threads busy',
            width: 150,
            isMinor: true,
            cell: ({ threads }) =>
              threads.length === 0
                ? unknown
                : <Usage share={(sum(threads, thread => thread.busy) ?? NaN) / threads.length} />
          },
          {
            title: 'Disk used',
            width: 150,
            isMinor: true,
            cell: ({ disk }) => disk === null ? unknown : <Usage share={1 - disk.freeBytes / disk.totalBytes} />
          }
        ]} />
    </Card>
    <Moves />
  </Page>
}

export function BrokerBadges ({ broker: { state, unfit, isController } }: { broker: Broker }): VNode {
  return <>
    <Badge tone={state === 'up' ? 'good' : state === 'down' ? 'bad' : state === 'drained' ? 'info' : 'warning'}>
      {state}
    </Badge>
    {unfit && <Badge tone='bad'>unfit: {unfit}</Badge>}
    {isController && <Badge tone='info'>controller</Badge>}
  </>
}

export function Usage ({ share }: { share: number }): VNode {
  return <Meter share={share} tone={share >= 0.9 ? 'bad' : share >= 0.8 && 'warning'} />
}

function Moves (): VNode {
  const moves = useSearchedList(api('GET /moves'))
  return <Card title='Moving partitions' actions={<Filter label='Filter by topic' />}>
    <LoadedTable<ListedMove>
      label='Moving partitions'
      from={moves}
      keyOf={move => `${move.topic} ${move.partition}`}
      textOf={move => move.topic}
      empty={
        <Empty icon='transactions' title='No partition is moving'>
          Open a broker to drain or fill it, or move one partition from its topic's page.
        </Empty>
      }
      columns={[
        ...moveColumns,
        {
          title: 'Copied',
          width: 150,
          cell: ({ progress }) => progress === null ? unknown : <Meter share={progress} />
        },
        { title: 'Waits for', value: move => move.waitsFor?.text ?? '' },
        actionsColumn(
          96,
          move =>
            <Opener label={`Cancel the move of ${move.topic} ${move.partition}`} dialog={<CancelMove opened={move} />}>
              Cancel
            </Opener>
        )
      ]} />
  </Card>
}

function CancelMove ({ opened }: { opened: ListedMove }): VNode {
  const { topic, partition } = opened
  const [{ from, to }, reload] = useShown(
    opened,
    api('GET /moves', { query: { search: topic, limit: 10_000 } }),
    ({ items }) => items.find(move => move.topic === topic && move.partition === partition)
  )
  return <Action
    title={`Cancel the move of partition ${partition} of ${topic}`}
    submit='Cancel move'
    needs={onCluster('Alter')}
    reload={reload}
    call={() => api('DELETE /moves/:topic/:partition', { topic, partition, query: seen({ to }) })}
    done={() => 'The move is cancelled.'}>
    <p>The partition stays on the brokers that had it before the move.</p>
    <Facts facts={{ From: from.join(', '), To: to.join(', ') }} />
  </Action>
}
