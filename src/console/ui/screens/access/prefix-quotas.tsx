/** The quotas for names, each with its use. */
import type { VNode } from 'preact'
import { nearLimitRatio } from '../../../../protocol/domain/alert.ts'
import type { PrefixQuota } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty } from '../../components/basics.tsx'
import { Input, numberOf } from '../../components/fields.tsx'
import { actionsColumn, Filter, LoadedTable } from '../../components/table.tsx'
import { api, seen } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { useShown } from '../../state/shown.ts'
import { count } from '../../text/format.ts'

const limits = [
  { kind: 'jobs', title: 'Jobs', hint: 'Unfinished ones, also delayed and failed.' },
  { kind: 'results', title: 'Results', hint: 'Finished jobs that keep theirs.' },
  { kind: 'jobKeys', title: 'Job keys', hint: 'The fairness keys of unfinished jobs.' },
  { kind: 'tubes', title: 'Tubes', hint: 'With jobs, results, limits or a pause.' },
  { kind: 'schedules', title: 'Schedules', hint: 'Of all tubes, and of each partition.' },
  { kind: 'partitions', title: 'Partitions', hint: 'Of all topics.' },
  { kind: 'waitingMessages', title: 'Waiting messages', hint: 'Delayed ones, in each partition.' },
  { kind: 'producers', title: 'Producers', hint: 'Idempotent ones, in each partition.' },
  { kind: 'groups', title: 'Groups', hint: 'Of each of the 16 coordinators.' },
  { kind: 'transactionalIds', title: 'Transactional ids', hint: 'Of each of the 16 coordinators.' }
] as const

export function PrefixQuotas (): VNode {
  const quotas = useSearchedList(api('GET /prefix-quotas'))
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter quotas' />
      <Opener kind='primary' icon='plus' dialog={<SetQuota />}>Add quota</Opener>
    </div>
    <LoadedTable<PrefixQuota>
      label='Quotas for names'
      from={quotas}
      keyOf={({ name }) => name}
      textOf={({ name }) => name}
      sort='Names'
      empty={
        <Empty icon='overview' title='No quotas for names'>
          Add one to cap the jobs, schedules or partitions of a team, or the length of a tube.
        </Empty>
      }
      columns={[
        { title: 'Names', width: 200, value: ({ name }) => name },
        { title: 'Use', wraps: true, cell: quota => <Use quota={quota} /> },
        actionsColumn(160, quota =>
          <>
            <Opener label={`Edit the quota of ${quota.name}`} dialog={<SetQuota opened={quota} />}>Edit</Opener>
            <Opener kind='danger' label={`Delete the quota of ${quota.name}`} dialog={<DeleteQuota opened={quota} />}>
              Delete
            </Opener>
          </>)
      ]} />
  </Card>
}

function Use ({ quota }: { quota: PrefixQuota }): VNode {
  return <div class='badges'>
    {limits.filter(({ kind }) => kind in quota.limits).map(({ kind, title }) => {
      const [used, limit] = [quota.used[kind] ?? NaN, quota.limits[kind]!]
      return <Badge key={kind} tone={used >= limit ? 'bad' : used / limit > nearLimitRatio ? 'warning' : undefined}>
        {title}: {count(quota.used[kind])} of {count(limit)}
      </Badge>
    })}
  </div>
}

function useQuota<Opened extends PrefixQuota | undefined> (opened: Opened) {
  const call = api('GET /prefix-quotas', { query: { search: opened?.name, limit: 10_000 } })
  return useShown(opened, call, ({ items }) => items.find(({ name }) => name === opened?.name) as Opened)
}

function DeleteQuota ({ opened }: { opened: PrefixQuota }): VNode {
  const [quota, reload] = useQuota(opened)
  const body = { name: quota.name, limits: Object.fromEntries(Object.keys(quota.limits).map(kind => [kind, null])) }
  return <Action
    title={`Delete the quota of ${quota.name}`}
    submit='Delete quota'
    isDestructive
    needs={onCluster('Alter')}
    reload={reload}
    call={() => api('PATCH /prefix-quotas', { query: seen({ limits: quota.limits }), body })}
    done={() => 'Deleted the quota.'}>
    <Use quota={quota} />
  </Action>
}

function SetQuota ({ opened }: { opened?: PrefixQuota }): VNode {
  const [quota, reload] = useQuota(opened)
  return <Action
    title={quota === undefined ? 'Add a quota for names' : `Quota of ${quota.name}`}
    submit='Save'
    needs={onCluster('Alter')}
    reload={quota && reload}
    call={(values, _preview, edited) => {
      // A field that the user has cleared removes its limit.
      const changes = limits.filter(({ kind }) => quota === undefined ? kind in values : edited.has(kind))
        .map(({ kind }) => [kind, numberOf(values[kind]) ?? null])
      return api('PATCH /prefix-quotas', {
        query: quota && seen({ limits: quota.limits }),
        body: { name: quota?.name ?? values['name']!, limits: Object.fromEntries(changes), isNew: quota === undefined }
      })
    }}
    done={() => 'Saved the quota. What already exceeds it stays, and new work is refused.'}>
    {quota === undefined &&
      <Input
        name='name'
        label='Names'
        hint='A prefix such as shop-*, or the whole name of a tube or topic.'
        required />}
    <div class='columns narrow'>
      {limits.map(({ kind, title, hint }) =>
        <Input
          key={kind}
          name={kind}
          label={title}
          hint={hint}
          type='number'
          min={0}
          placeholder='No limit'
          initial={quota?.limits[kind]} />
      )}
    </div>
  </Action>
}
