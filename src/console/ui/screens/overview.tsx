/** The first screen: what needs attention, and how the cluster is doing. */
import type { VNode } from 'preact'
import type { TopicSummary } from '../../api/schemas/topics.ts'
import type { GroupSummary } from '../../api/schemas/groups.ts'
import { Opener } from '../components/action.tsx'
import { Card, Empty, Notice, Stat, Stats } from '../components/basics.tsx'
import { History } from '../components/history.tsx'
import { Lag, lagColumns } from '../components/lag.tsx'
import { Count, totalOf } from '../components/message-count.tsx'
import { Loaded, Page } from '../components/page.tsx'
import { linkColumn, numberColumn, Table } from '../components/table.tsx'
import { api, link } from '../state/api.ts'
import { nowMs } from '../state/clock.ts'
import { maySeeCluster, useMe } from '../state/me.ts'
import { useList, usePolled } from '../state/polling.ts'
import { bytes, count, dateTime, duration, type Known, plural, rate, sum, unknown } from '../text/format.ts'
import { AlertList, distinct } from './alerts.tsx'
import { groupName, noGroups } from './groups/group-list.tsx'
import { clusterPlots } from './plots.ts'
import { CreateTopic } from './topics/topic-actions.tsx'

const rowsMax = 5
const alertsMax = 3

export function Overview (): VNode {
  const me = useMe()
  const seesCluster = maySeeCluster(me)
  const { data: cluster } = usePolled(seesCluster ? api('GET /cluster') : undefined)
  const alerts = usePolled(seesCluster ? api('GET /alerts') : undefined)
  const topics = useList(api('GET /topics', { query: { count: true } }))
  const groups = useList(api('GET /groups', { query: { count: true } }))
  const { items: tubes, incomplete: tubeGaps } = useList(api('GET /tubes')).data ?? {}
  const { items, incomplete: topicGaps } = topics.data ?? {}
  const firing = alerts.data && distinct(alerts.data.firing)
  const trouble = items && partitionTrouble(items, cluster)
  const backup = cluster?.lastBackup
  const inRate = items && sum(items, topic => topic.inRate)
  return <Page title='Overview'>
    {me.mode === 'off' && <Notice tone='warning' title='Security is off.'>
      Whoever reaches this port can read and delete everything. Run <code>ringmq security init</code>{' '}
      before you open it to a network.
    </Notice>}
    {me.mode === 'migrate' && <Notice tone='warning' title='Security is not enforced yet.'>
      In the mode <code>migrate</code>, brokers only log what they would refuse.
    </Notice>}
    {!seesCluster &&
      <Notice tone='info' title='You see only what your ACLs allow.'>
        Brokers, alerts, sizes and the cluster's history need Describe on the cluster.
      </Notice>}
    {items?.length === 0 && !me.isRestricted && <Card>
      <Empty
        icon='topics'
        title='Welcome to RingMQ'
        action={<Opener kind='primary' icon='plus' dialog={<CreateTopic />}>Create your first topic</Opener>}>
        The broker is running. Create a topic and produce a message here, or connect any Kafka client to this port.
      </Empty>
    </Card>}
    <Stats>
      <Stat
        label='Brokers up'
        gaps={cluster?.incomplete}
        note={firing && `${plural(firing.length, 'alert')} firing`}
        tone={cluster && cluster.brokersUp < cluster.brokers && 'bad'}>
        {count(cluster?.brokersUp)} of {count(cluster?.brokers)}
      </Stat>
      <Stat label='Topics' gaps={topicGaps} note={items && `${bytes(sum(items, topic => topic.totalBytes))} stored`}>
        {count(topics.data?.total)}
      </Stat>
      <Stat
        label='Partitions'
        gaps={topicGaps}
        tone={trouble !== undefined && 'bad'}
        note={items && (trouble ?? '0 under-replicated')}>
        {count(items && sum(items, topic => topic.partitions))}
      </Stat>
      <Stat
        label='Messages in'
        gaps={topicGaps}
        note={items && <>
          <Count of={totalOf(items.map(topic => topic.stored))} /> stored
        </>}>
        {inRate !== null && items?.some(topic => topic.inRate === null) && '≥ '}
        {rate(inRate)}
      </Stat>
      <Stat
        label='Consumer groups'
        gaps={groups.data?.incomplete}
        note={groups.data && <>
          <Lag of={totalLag(groups.data.items)} /> unread
        </>}>
        {count(groups.data?.total)}
      </Stat>
      <Stat label='Jobs ready' gaps={tubeGaps} note={tubes && `${count(sum(tubes, tube => tube.failed))} failed`}>
        {count(tubes && sum(tubes, tube => tube.ready))}
      </Stat>
      {seesCluster && <Stat
        label='Last backup'
        note={backup && <span title={`${backup.id}, ${dateTime(backup.createdMs)}`}>{bytes(backup.bytes)}</span>}
        tone={firing?.some(({ rule }) => rule === 'BackupOld') === true && 'warning'}>
        {backup ? shortAge(backup.createdMs) : cluster?.incomplete.length === 0 ? 'None' : unknown}
      </Stat>}
    </Stats>
    {(firing === undefined ? alerts.problem !== undefined : firing.length > 0) &&
      <Card
        title='Alerts'
        actions={firing && firing.length > alertsMax && <a href={link('alerts')}>All {firing.length} alerts</a>}>
        <Loaded from={alerts}>{({ firing }) => <AlertList alerts={distinct(firing).slice(0, alertsMax)} />}</Loaded>
      </Card>}
    {seesCluster && <History plots={clusterPlots} />}
    <div class='columns'>
      <Card title='Largest lags' actions={<a href={link('groups')}>All groups</a>}>
        <Loaded from={groups}>
          {({ items }) =>
            <Table
              label='Largest lags'
              rows={largest(items, group => group.unread?.count ?? null)}
              keyOf={group => group.name}
              empty={noGroups}
              columns={[groupName, ...lagColumns<GroupSummary>()]} />}
        </Loaded>
      </Card>
      <Card title='Busiest topics' actions={<a href={link('topics')}>All topics</a>}>
        <Loaded from={topics}>
          {({ items }) =>
            <Table<TopicSummary>
              label='Busiest topics'
              rows={largest(largest(items, topic => topic.totalBytes, Infinity), topic => topic.inRate)}
              keyOf={topic => topic.name}
              empty={
                <Empty icon='topics' title='No topics yet'>The topics with the most traffic will be listed here.</Empty>
              }
              columns={[
                linkColumn('Topic', topic => topic.name, topic => link('topics', topic.name)),
                numberColumn('In', topic => topic.inRate, { width: 100, format: rate }),
                numberColumn('Size', topic => topic.totalBytes, { format: bytes })
              ]} />}
        </Loaded>
      </Card>
    </div>
  </Page>
}

/**
 * Describes the worst state that partitions are in, or returns undefined if all are healthy. The cluster's counts
 * include internal topics, which the overview's total leaves out, so they are shown only if the listed topics are fine.
 */
function partitionTrouble (
  topics: readonly TopicSummary[],
  cluster: Record<'leaderless' | 'underReplicated', Known> | undefined
): string | undefined {
  for (const [state, label] of [['leaderless', 'leaderless'], ['underReplicated', 'under-replicated']] as const) {
    const listed = sum(topics, topic => topic[state])
    if (listed) return `${count(listed)} ${label}`
    if (cluster?.[state]) return `${count(cluster[state])} more are ${label}`
  }
  return undefined
}

/** Formats an age in its largest unit only, so that it fits on one line. */
const shortAge = (timeMs: number): string => `${duration(Math.max(0, nowMs() - timeMs)).split(' ', 2).join(' ')} ago`

const totalLag = (groups: readonly GroupSummary[]) => ({
  unread: totalOf(groups.map(group => group.unread)),
  isLagPartial: groups.some(group => group.isLagPartial)
})

function largest<Item> (items: readonly Item[], valueOf: (item: Item) => number | null, itemsMax = rowsMax): Item[] {
  return items.toSorted((a, b) => (valueOf(b) ?? 0) - (valueOf(a) ?? 0)).slice(0, itemsMax)
}
