/** The console page that lists the topics. */
import type { VNode } from 'preact'
import type { TopicSummary } from '../../../api/schemas/topics.ts'
import { Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Stat, Stats } from '../../components/basics.tsx'
import { lagColumns } from '../../components/lag.tsx'
import { countColumn } from '../../components/message-count.tsx'
import { Page } from '../../components/page.tsx'
import { Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, link } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { atLeast, bytes, count, rate, sum } from '../../text/format.ts'
import { CreateTopic } from './topic-actions.tsx'

export function TopicList (): VNode {
  const { query, change } = useAddress()
  const internal = query.internal === undefined ? undefined : true
  const topics = useSearchedList(api('GET /topics', { query: { internal, count: true } }))
  const { items, incomplete: gaps } = topics.data ?? {}
  return <Page
    title='Topics'
    about={items?.some(({ stored }) => stored && stored.accuracy !== 'exact')
      ? 'A count with ≈ is an estimate, and one with ≤ is an upper bound.'
      : undefined}
    actions={
      <>
        <a class='button' href={link('brokers', 'defaults')}>Defaults</a>
        <Opener kind='primary' icon='plus' dialog={<CreateTopic />}>Create topic</Opener>
      </>
    }>
    <Stats>
      <Stat label='Topics'>{count(topics.data?.total)}</Stat>
      <Stat label='Partitions'>{count(items && sum(items, topic => topic.partitions))}</Stat>
      <Stat label='Size' gaps={gaps}>{bytes(items && sum(items, topic => topic.totalBytes))}</Stat>
      <Stat label='Messages in' gaps={gaps}>{rate(items && sum(items, topic => topic.inRate))}</Stat>
    </Stats>
    <Card>
      <div class='toolbar'>
        <Filter label='Filter topics' />
        <label class='check'>
          <input
            type='checkbox'
            checked={internal === true}
            onChange={() => change({ internal: internal ? undefined : true })} />
          Show internal topics
        </label>
      </div>
      <LoadedTable<TopicSummary>
        label='Topics'
        from={topics}
        keyOf={topic => topic.name}
        textOf={topic => topic.name}
        sort='Name'
        empty={
          <Empty icon='topics' title='No topics yet'>
            A topic stores messages in order. Create one, then produce a message from its page.
          </Empty>
        }
        columns={[
          {
            title: 'Name',
            wraps: true,
            value: topic => topic.name,
            cell: topic =>
              <>
                <a href={link('topics', topic.name)} title={topic.name}>{topic.name}</a>
                <TopicBadges topic={topic} />
              </>
          },
          numberColumn('Partitions', topic => topic.partitions, { width: 92, isMinor: true }),
          numberColumn('Replicas', topic => topic.replicas, { width: 84, isMinor: true }),
          { ...countColumn<TopicSummary>('Messages', topic => topic.stored), isMinor: true },
          numberColumn('Size', topic => topic.totalBytes, { width: 92, format: bytes, isMinor: true }),
          numberColumn('On disk', topic => topic.bytes, { width: 92, format: bytes, isMinor: true }),
          numberColumn('In', topic => topic.inRate, { width: 84, format: rate, isMinor: true }),
          numberColumn('Groups', topic => topic.groups.length, {
            width: 78,
            format: gaps?.length ? atLeast : count,
            isMinor: true
          }),
          ...lagColumns<TopicSummary>()
        ]} />
    </Card>
  </Page>
}

export function TopicBadges (
  { topic }: { topic: Pick<TopicSummary, 'kind' | 'leaderless' | 'underReplicated' | 'archive'> }
): VNode {
  return <>
    {topic.leaderless > 0 && <Badge tone='bad'>{topic.leaderless} leaderless</Badge>}
    {topic.underReplicated > 0 && <Badge tone='warning'>{topic.underReplicated} under-replicated</Badge>}
    {topic.archive && (topic.archive.failure ? <Badge tone='bad'>archive fails</Badge> : <Badge>tiered</Badge>)}
    {topic.kind !== 'plain' && <Badge>{topic.kind.replace('-', ' ')}</Badge>}
  </>
}
