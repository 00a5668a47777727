/** The quotas for names, each with its use. */
import type { VNode } from 'preact'
import type { PrefixQuota } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Card, Empty } from '../../components/basics.tsx'
import { Input, numberOf, type Values } from '../../components/fields.tsx'
import { actionsColumn, Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { api } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { count } from '../../text/format.ts'

const limits = [
  { kind: 'jobs', title: 'Jobs', hint: 'Unfinished ones, also delayed and failed.' },
  { kind: 'results', title: 'Results', hint: 'Finished jobs that keep theirs.' },
  { kind: 'jobKeys', title: 'Job keys', hint: 'The fairness keys of unfinished jobs.' },
  { kind: 'tubes', title: 'Tubes', hint: 'With jobs, results, limits or a pause.' },
  { kind: 'schedules', title: 'Schedules', hint: 'Of all tubes, and of each partition.' },
  { kind: 'partitions', title: 'Partitions', hint: 'Of all topics.' },
  { kind: 'waitingMessages', title: 'Waiting messages', hint: 'Delayed ones, in each partition.' }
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
        { title: 'Names', value: ({ name }) => name },
        ...limits.map(({ kind, title }) =>
          numberColumn<PrefixQuota>(title, ({ used }) => used[kind], {
            width: 148,
            cell: ({ limits, used }) => kind in limits ? `${count(used[kind])} of ${count(limits[kind])}` : ''
          })
        ),
        actionsColumn(
          80,
          quota => <Opener label={`Edit the quota of ${quota.name}`} dialog={<SetQuota quota={quota} />}>Edit</Opener>
        )
      ]} />
  </Card>
}

function SetQuota ({ quota }: { quota?: PrefixQuota }): VNode {
  // A field that the user has cleared removes its limit.
  const changesOf = (values: Values) =>
    limits.filter(({ kind }) => kind in values || quota?.limits[kind] !== undefined)
      .map(({ kind }) => [kind, numberOf(values[kind]) ?? null])
  return <Action
    title={quota === undefined ? 'Add a quota for names' : `Quota of ${quota.name}`}
    submit='Save'
    needs={onCluster('Alter')}
    call={values =>
      api('PATCH /prefix-quotas', {
        body: { name: quota?.name ?? values['name']!, limits: Object.fromEntries(changesOf(values)) }
      })}
    done={() => 'Saved the quota.'}>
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
