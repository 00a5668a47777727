/** One broker: its load, threads, memory, disk and settings. */
import type { VNode } from 'preact'
import type { Broker as BrokerDetails } from '../../../api/schemas/cluster.ts'
import { Card, Stat, Stats, Time } from '../../components/basics.tsx'
import { History } from '../../components/history.tsx'
import { Loaded, Page, Tabs } from '../../components/page.tsx'
import { Settings } from '../../components/settings.tsx'
import { numberColumn, Table } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { bytes, count, unknown } from '../../text/format.ts'
import { brokerPlots } from '../plots.ts'
import { BrokerActions } from './broker-actions.tsx'
import { BrokerBadges, Usage } from './broker-list.tsx'
import { CurrentThrottle } from './throttle.tsx'

export function Broker ({ id, tab = 'load' }: { id: number, tab: string | undefined }): VNode {
  const details = usePolled(api('GET /brokers/:id', { id }))
  const { data } = details
  return <Page
    title={`Broker ${id}`}
    about={data &&
      [data.name, `${data.host}:${data.port}`, data.rack && `rack ${data.rack}`].filter(Boolean).join(' · ')}
    parent={{ title: 'Brokers', href: link('brokers') }}
    badges={data && <BrokerBadges broker={data} />}
    actions={data && <BrokerActions broker={data} />}>
    <Loaded from={details}>
      {({ disk, threads, ...broker }) =>
        <>
          <CurrentThrottle />
          <Stats>
            <Stat label='Leads' note='partitions'>{count(broker.leaders)}</Stat>
            <Stat
              label='Replicas'
              note={`${count(broker.behind)} not in sync`}
              tone={Boolean(broker.behind) && 'warning'}>
              {count(broker.replicas)}
            </Stat>
            <Stat label='Disk free' note={disk && <span title={disk.path}>of {bytes(disk.totalBytes)}</span>}>
              {bytes(disk?.freeBytes)}
            </Stat>
            <Stat
              label='Version'
              note={
                <>
                  started <Time ms={broker.startedMs} />
                </>
              }>
              {broker.version ?? unknown}
            </Stat>
          </Stats>
          <Tabs tabs={{ load: 'Load', settings: 'Settings' }} current={tab} hrefOf={tab => link('brokers', id, tab)} />
          {tab === 'settings' ? <Settings settings={broker.settings} /> : <>
            <History plots={brokerPlots} broker={id} />
            {broker.memory && <Memory {...broker.memory} />}
            {threads.length > 0 && <Card title='Threads' hint='By default, a light load runs on few threads.'>
              <Table<(typeof threads)[number]>
                label='Threads'
                rows={threads}
                keyOf={thread => thread.index}
                columns={[
                  { title: 'Thread', width: 90, value: thread => thread.index },
                  { title: 'Busy', value: thread => thread.busy, cell: thread => <Usage share={thread.busy ?? NaN} /> },
                  numberColumn('Connections', thread => thread.connections, { width: 120 })
                ]} />
            </Card>}
          </>}
        </>}
    </Loaded>
  </Page>
}

function Memory ({ usedBytes, budgetBytes, limitBytes, uses }: NonNullable<BrokerDetails['memory']>): VNode {
  const total = `${bytes(usedBytes)} of ${bytes(limitBytes)} are in use, and the budget is ${bytes(budgetBytes)}. `
  return <Card title='Memory by use' hint={`${usedBytes > 0 ? total : ''}The parts are estimates.`}>
    <Table<(typeof uses)[number]>
      label='Memory by use'
      rows={uses.filter(row => row.bytes > 0)}
      keyOf={row => row.use}
      sort='-Size'
      columns={[
        { title: 'Use', width: 150, value: row => row.use.replace('_', ' ') },
        { title: 'Share of the limit', isMinor: true, cell: row => <Usage share={row.bytes / limitBytes} /> },
        numberColumn('Size', row => row.bytes, { format: bytes })
      ]} />
  </Card>
}
