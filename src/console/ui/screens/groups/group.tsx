/** The screen for one group: the causes of its lag, the lag of each partition, its members and its settings. */
import type { VNode } from 'preact'
import type { GroupDetails } from '../../../api/schemas/groups.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Notice, Stat, Stats, Time } from '../../components/basics.tsx'
import { History } from '../../components/history.tsx'
import { Lag, lagAge, lagColumns, lagTone } from '../../components/lag.tsx'
import { Findings, Loaded, Page, Tabs } from '../../components/page.tsx'
import { Settings } from '../../components/settings.tsx'
import { actionsColumn, Filter, numberColumn, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { count, plural, rate } from '../../text/format.ts'
import { groupPlots } from '../plots.ts'
import { BlockedKeys } from './blocked-keys.tsx'
import { DeleteGroup, EditSetting, ResetOffsets } from './group-actions.tsx'
import { GroupState } from './group-list.tsx'

type Partition = GroupDetails['partitions'][number]

const tabs = { progress: 'Progress', settings: 'Settings' }

export function Group ({ name, tab = 'progress' }: { name: string, tab: string | undefined }): VNode {
  const details = usePolled(api('GET /groups/:group', { group: name, query: { count: true } }))
  return <Page
    title={name || '(no name)'}
    parent={{ title: 'Consumer groups', href: link('groups') }}
    badges={details.data && <>
      <Badge>{details.data.type === 'share' ? 'Share group' : `${details.data.type} protocol`}</Badge>
      <GroupState group={details.data} />
    </>}
    actions={details.data && <>
      <Opener kind='danger' icon='trash' dialog={<DeleteGroup group={details.data} />}>Delete</Opener>
      <Opener
        kind={details.data.type === 'share' ? undefined : 'primary'}
        icon='redo'
        dialog={<ResetOffsets group={details.data} />}>
        Reset offsets
      </Opener>
    </>}>
    <Loaded from={details}>
      {group =>
        <>
          <Findings title='Why this group lags' findings={group.findings} />
          {group.failures.hasDeadLetters &&
            <Notice tone='warning' title='The group has given up on some messages.'>
              See its <a href={link('dead-letters')}>dead letters</a>.
            </Notice>}
          <Expiry group={group} />
          <Stats>
            <Stat
              label='Lag'
              note={group.isLagPartial
                ? 'unknown in some partitions'
                : `unread messages${group.unread?.accuracy === 'estimate' ? ', estimated' : ''}`}
              tone={lagTone(group)}>
              <Lag of={group} />
            </Stat>
            <Stat
              label='Behind by'
              note={group.isAgeEstimated && group.lagSeconds !== null
                ? 'at least; it may be far more'
                : 'age of the oldest unread'}
              tone={lagTone(group)}>
              {lagAge(group)}
            </Stat>
            {group.failures.retries > 0 &&
              <Stat label='Retries' note='waiting for another attempt' tone='bad'>
                {count(group.failures.retries)}
              </Stat>}
            <Stat label='Arriving' note='messages in its topics'>{rate(group.inRate)}</Stat>
            <Stat label='Reading' note='offsets committed'>{rate(group.outRate)}</Stat>
            <Stat label='Members' note={`coordinated by broker ${group.coordinator}`}>{group.members.length}</Stat>
          </Stats>
          {group.type !== 'classic' && <Tabs tabs={tabs} current={tab} hrefOf={tab => link('groups', name, tab)} />}
          {tab === 'settings' && group.type !== 'classic' ? <GroupSettings group={group} /> : <>
            {group.blockedKeys.length > 0 && <BlockedKeys group={group} />}
            <History plots={groupPlots} subject={name} />
            <Partitions group={group} />
            <Members group={group} />
          </>}
        </>}
    </Loaded>
  </Page>
}

/** Names the offsets that expire first. The table of partitions has the time of each topic. */
function Expiry ({ group: { expiries: [first, ...others], partitions } }: { group: GroupDetails }): VNode | null {
  if (first === undefined) return null
  const expiring = new Set([first, ...others].map(({ topic }) => topic))
  return <Notice tone={partitions.some(({ topic, lag }) => Boolean(lag) && expiring.has(topic)) ? 'warning' : 'info'}>
    The offsets of {first.topic} expire <Time ms={first.expiresAtMs} />, unless the group reads there again.
    {others.length > 0 && ` Those of ${plural(others.length, 'other topic')} follow.`}{' '}
    Its consumers can then miss or repeat messages.
  </Notice>
}

/** Shows the settings that apply to the group's type, which is a part of their names. */
function GroupSettings ({ group: { name, type } }: { group: GroupDetails }): VNode {
  const polled = usePolled(api('GET /groups/:group/settings', { group: name }))
  return <Loaded from={polled}>
    {({ settings }) =>
      <Settings
        settings={settings.filter(setting => setting.name.split('.').includes(type))}
        dialogOf={setting => <EditSetting group={name} setting={setting} />} />}
  </Loaded>
}

function Partitions ({ group }: { group: GroupDetails }): VNode {
  const clients = new Map(
    group.members.map(member => [member.id, `${member.clientId} at ${member.host.replace(/^\//, '')}`])
  )
  const readers = Map.groupBy(
    group.members.flatMap(member => member.assignment)
      .flatMap(({ topic, partitions }) => partitions.map(partition => `${topic}/${partition}`)),
    place => place
  )
  const readerOf = ({ topic, partition, member }: Partition): string | undefined => {
    const { length } = readers.get(`${topic}/${partition}`) ?? []
    return member === null ? undefined : length > 1 ? plural(length, 'member') : clients.get(member) ?? member
  }
  const isFailing = ({ topic, partition, delayedRetries }: Partition): boolean =>
    Boolean(delayedRetries) ||
    group.blockedKeys.some(key => key.topic === topic && key.partition === partition && key.failingMs !== null)
  const expiries = new Map(group.expiries.map(({ topic, expiresAtMs }) => [topic, expiresAtMs]))
  const { query, change } = useAddress()
  const used = group.partitions.filter(({ delayedRetries, lag }) => delayedRetries !== 0 || lag !== 0)
  const emptyCount = group.partitions.length - used.length
  return <Card title='Partitions' actions={<Filter label='Filter by topic or member' />}>
    <Table<Partition>
      label='Partitions'
      rows={query.retries === undefined ? used : group.partitions}
      keyOf={row => `${row.topic} ${row.partition}`}
      textOf={row => `${row.topic} ${readerOf(row) ?? ''}`}
      empty={
        <Empty icon='topics' title='No offsets yet'>
          They appear when a member commits, or when you reset the group to a topic.
        </Empty>
      }
      columns={[
        {
          title: 'Topic',
          wraps: true,
          value: row => row.topic,
          cell: ({ topic }) => <a href={link('topics', topic)} title={topic}>{topic}</a>
        },
        { title: 'Partition', width: 84, value: row => row.partition },
        {
          title: 'Read by',
          wraps: true,
          isMinor: true,
          value: readerOf,
          cell: row => readerOf(row) ?? <span class='muted'>No member</span>
        },
        {
          title: 'Progress',
          width: 132,
          isMinor: true,
          cell: row => isFailing(row) ? <Badge tone='bad'>Failing</Badge> : <Progress partition={row} />
        },
        numberColumn(group.type === 'share' ? 'Start offset' : 'Committed', row => row.committed, { isMinor: true }),
        numberColumn('End', row => row.end, { width: 100, isMinor: true }),
        used.some(row => row.delayedRetries) && numberColumn('Retries', row => row.delayedRetries, { width: 84 }),
        ...lagColumns<Partition>(),
        expiries.size > 1 && {
          title: 'Expires',
          width: 110,
          isMinor: true,
          value: row => expiries.get(row.topic),
          cell: row => <Time ms={expiries.get(row.topic)} />
        },
        actionsColumn(
          124,
          ({ topic, partition, committed, start, lag }) =>
            Boolean(lag) &&
            <a
              href={`${link('topics', topic)}?order=oldest&partition=${partition}&offset=${
                Math.max(committed ?? 0, start ?? 0)
              }`}>
              Next unread
            </a>
        )
      ]} />
    {emptyCount > 0 && <footer>
      <label class='check'>
        <input
          type='checkbox'
          checked={query.retries !== undefined}
          onChange={() => change({ retries: query.retries === undefined ? true : undefined })} />
        Show {plural(emptyCount, 'empty retry partition')}
      </label>
    </footer>}
  </Card>
}

function Progress (
  { partition: { leader, lag, isStuck, committed, stableEnd, end } }: { partition: Partition }
): VNode {
  if (leader === null) return <Badge tone='bad'>No leader</Badge>
  if (lag === 0) return <Badge tone='good'>Up to date</Badge>
  if (stableEnd !== null && stableEnd !== end && committed === stableEnd) {
    return <Badge tone='warning'>Open transaction</Badge>
  }
  return isStuck ? <Badge tone='warning'>Stuck</Badge> : <Badge>Behind</Badge>
}

function Members ({ group }: { group: GroupDetails }): VNode {
  return <Card title='Members' hint={group.assignor !== '' && `The assignor is ${group.assignor}.`}>
    <Table
      label='Members'
      rows={group.members}
      keyOf={member => member.id}
      sort='Client'
      empty={
        <Empty icon='groups' title='No consumer is running' isCertain>
          Start one with this group's name. It continues at the committed offsets.
        </Empty>
      }
      columns={[
        { title: 'Client', value: member => member.clientId },
        { title: 'Host', width: 150, value: member => member.host.replace(/^\//, '') },
        { title: 'Member id', isMinor: true, value: member => member.instanceId ?? member.id },
        {
          title: 'Partitions',
          wraps: true,
          value: member =>
            member.assignment.map(({ topic, partitions }) => `${topic}: ${partitions.join(', ')}`).join('; ') || 'None'
        }
      ]} />
  </Card>
}
