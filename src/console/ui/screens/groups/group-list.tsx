/** The list of consumer groups and share groups. */
import type { VNode } from 'preact'
import type { GroupSummary } from '../../../api/schemas/groups.ts'
import { Badge, Card, Empty } from '../../components/basics.tsx'
import { lagColumns, lagTone } from '../../components/lag.tsx'
import { Page } from '../../components/page.tsx'
import { type Column, Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { api, link } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { rate } from '../../text/format.ts'

export const groupName: Column<GroupSummary> = {
  title: 'Group',
  wraps: true,
  value: group => group.name,
  cell: ({ name }) => <a href={link('groups', name)} title={name}>{name || '(no name)'}</a>
}

export const noGroups = <Empty icon='groups' title='No consumer groups yet'>
  Consumers that share a group share the work of a topic. Start one with <code>ringmq consume TOPIC --group test</code>.
</Empty>

export function GroupList (): VNode {
  const groups = useSearchedList(api('GET /groups', { query: { count: true } }))
  return <Page title='Consumer groups' about='Open a group to see why it lags.'>
    <Card>
      <div class='toolbar'>
        <Filter label='Filter groups' />
      </div>
      <LoadedTable<GroupSummary>
        label='Groups'
        from={groups}
        keyOf={group => group.name}
        textOf={group => `${group.name} ${group.type} ${topicsOf(group)}`}
        sort='Group'
        empty={noGroups}
        columns={[
          groupName,
          { title: 'Type', width: 96, isMinor: true, value: group => group.type },
          {
            title: 'State',
            width: 184,
            value: group => isFailing(group) ? 'Failing' : group.state,
            cell: group => <GroupState group={group} />
          },
          { title: 'Topics', wraps: true, isMinor: true, value: topicsOf },
          numberColumn('Members', group => group.members, { width: 92, isMinor: true }),
          numberColumn('Arriving', group => group.inRate, { width: 92, format: rate, isMinor: true }),
          numberColumn('Offsets read', group => group.outRate, { width: 116, format: rate, isMinor: true }),
          ...lagColumns<GroupSummary>()
        ]} />
    </Card>
  </Page>
}

type AnyGroup = Omit<GroupSummary, 'members'>

const isFailing = ({ failures }: AnyGroup): boolean => failures.hasFailingKeys === true || failures.retries > 0

/** "Stable" describes only the membership, so it is left out for a group whose messages fail. */
export function GroupState ({ group }: { group: AnyGroup }): VNode {
  const { state, lag, failures: { hasFailingKeys, hasDeadLetters } } = group
  const tone = state !== 'Empty' && lagTone(group)
  return <>
    {isFailing(group) && <Badge tone='bad'>Failing</Badge>}
    {state === 'Empty'
      ? <Badge tone={lag ? 'warning' : undefined}>No members</Badge>
      : state !== 'Stable'
      ? <Badge tone='info'>{/Rebalance$|^Assigning$|^Reconciling$/.test(state) ? 'Rebalancing' : state}</Badge>
      : !isFailing(group) && !hasDeadLetters &&
        <Badge tone={hasFailingKeys === null ? undefined : 'good'}>Stable</Badge>}
    {hasDeadLetters && <Badge tone='warning'>Dead letters</Badge>}
    {tone && <Badge tone={tone}>Lagging</Badge>}
  </>
}

function topicsOf (group: GroupSummary): string {
  return group.topics.filter(({ isRetryTopic }) => !isRetryTopic).map(({ topic }) => topic).join(', ')
}
