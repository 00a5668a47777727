/** One topic: its figures, and tabs for its messages, partitions, groups, settings and ACLs. */
import type { VNode } from 'preact'
import type { TopicDetails } from '../../../api/schemas/topics.ts'
import { Opener } from '../../components/action.tsx'
import { Card, Empty, Notice, Stat, Stats } from '../../components/basics.tsx'
import { History } from '../../components/history.tsx'
import { Lag, lagAge, lagColumns, lagTone } from '../../components/lag.tsx'
import { accuracyNote, Count } from '../../components/message-count.tsx'
import { Loaded, Page, Tabs } from '../../components/page.tsx'
import { Settings } from '../../components/settings.tsx'
import { Table } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { bytes, count, rate } from '../../text/format.ts'
import { Acls } from '../access/acls.tsx'
import { DelayedMessages } from '../delayed.tsx'
import { Messages } from '../messages/messages.tsx'
import { Produce } from '../messages/produce.tsx'
import { topicPlots } from '../plots.ts'
import { Schedules } from '../schedules/schedule-list.tsx'
import { Partitions } from './partitions.tsx'
import { SwitchTiering, Tiering, tieringSetting } from './tiering.tsx'
import { DeleteTopic, EditSetting, Truncate } from './topic-actions.tsx'
import { TopicBadges } from './topic-list.tsx'

const tabs = {
  messages: 'Messages',
  partitions: 'Partitions',
  groups: 'Groups',
  delayed: 'Delayed',
  schedules: 'Schedules',
  history: 'History',
  settings: 'Settings',
  acls: 'ACLs'
}

function sizeNote ({ archive, bytes: localBytes, stored }: TopicDetails): string | undefined {
  if (archive) return `${bytes(localBytes)} on disk`
  return stored?.count === 0 && (localBytes ?? 0) > 2 ** 20 ? 'files with delayed or deleted messages' : undefined
}

export function Topic ({ name, tab = 'messages' }: { name: string, tab: string | undefined }): VNode {
  const details = usePolled(api('GET /topics/:topic', { topic: name, query: { count: true } }))
  return <Page
    title={name}
    parent={{ title: 'Topics', href: link('topics') }}
    badges={details.data && <TopicBadges topic={details.data} />}
    actions={details.data &&
      <Opener kind='primary' icon='plus' dialog={<Produce topic={name} />}>Produce message</Opener>}>
    <Loaded from={details}>
      {topic =>
        <>
          {topic.archive?.failure &&
            <Notice tone='bad' title='The archive fails:'>{topic.archive.failure.message}</Notice>}
          <Stats>
            <Stat label='Messages' note={accuracyNote(topic.stored)}>
              <Count of={topic.stored} />
            </Stat>
            <Stat label='Size' note={sizeNote(topic)}>{bytes(topic.totalBytes)}</Stat>
            <Stat label='Messages in'>{rate(topic.inRate)}</Stat>
            <Stat label='Partitions × replicas'>
              {count(topic.partitions.length)} × {topic.replicas}
              {topic.partitions.some(({ replicas }) => replicas.length > topic.replicas) && ' or more'}
            </Stat>
            <Stat label='Largest lag' note={accuracyNote(topic.unread)} tone={lagTone(topic)}>
              <Lag of={topic} />
            </Stat>
            <Stat label='Behind by' tone={lagTone(topic)}>{lagAge(topic)}</Stat>
          </Stats>
          <Tabs tabs={tabs} current={tab} hrefOf={tab => link('topics', name, tab)} />
          {tab === 'messages' && <Messages topic={topic} />}
          {tab === 'partitions' && <Partitions topic={topic} />}
          {tab === 'groups' && <Groups topic={topic} />}
          {tab === 'delayed' && <DelayedMessages topic={name} />}
          {tab === 'schedules' && <Schedules of={{ kind: 'topic', name }} />}
          {tab === 'history' && <History plots={topicPlots} subject={name} />}
          {tab === 'settings' && <TopicSettings topic={topic} />}
          {tab === 'acls' && <Acls topic={name} />}
        </>}
    </Loaded>
  </Page>
}

function Groups ({ topic }: { topic: TopicDetails }): VNode {
  return <Card>
    <Table
      label='Groups'
      rows={topic.groups}
      keyOf={row => row.group}
      sort='Group'
      empty={
        <Empty icon='groups' title='No group reads this topic'>
          A group appears when its consumers commit offsets. Try <code>ringmq consume {topic.name} --group test</code>.
        </Empty>
      }
      columns={[
        { title: 'Group', value: row => row.group, cell: ({ group }) => <a href={link('groups', group)}>{group}</a> },
        ...lagColumns<TopicDetails['groups'][number]>()
      ]} />
  </Card>
}

function TopicSettings ({ topic }: { topic: TopicDetails }): VNode {
  return <>
    <Settings
      settings={topic.settings}
      dialogOf={setting =>
        setting.name === tieringSetting
          ? <SwitchTiering topic={topic} />
          : <EditSetting topic={topic} name={setting.name} />} />
    {topic.settings.length > 0 && !['compacted', 'internal'].includes(topic.kind) && <Tiering topic={topic} />}
    <Card
      title='Delete'
      hint='Deleted messages cannot be restored.'
      actions={
        <>
          <Opener kind='danger' dialog={<Truncate topic={topic.name} />}>Delete messages</Opener>
          <Opener kind='danger' icon='trash' dialog={<DeleteTopic topic={topic.name} />}>Delete topic</Opener>
        </>
      } />
  </>
}
