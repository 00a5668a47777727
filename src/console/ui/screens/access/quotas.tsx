/** The quotas of users, client ids and addresses. */
import type { VNode } from 'preact'
import type { Quota } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Card, Empty } from '../../components/basics.tsx'
import { Input, numberOf, Row, Select, type Values } from '../../components/fields.tsx'
import { actionsColumn, Filter, LoadedTable, numberColumn } from '../../components/table.tsx'
import { api } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { useSearchedList } from '../../state/search.ts'
import { byteRate, type Known, percent, rate } from '../../text/format.ts'
import { Force } from './acls.tsx'

const entityTypes = { user: 'User', clientId: 'Client id', ip: 'Address' }

const limits = [
  { name: 'producer_byte_rate', title: 'Produce', unit: 'Bytes per second.', format: byteRate, isOfAddress: false },
  { name: 'consumer_byte_rate', title: 'Fetch', unit: 'Bytes per second.', format: byteRate, isOfAddress: false },
  {
    name: 'request_percentage',
    title: 'Request time',
    unit: 'Per cent of a thread.',
    format: (value: Known) => percent(value && value / 100),
    isOfAddress: false
  },
  {
    name: 'controller_mutation_rate',
    title: 'Partition changes',
    unit: 'Per second.',
    format: rate,
    isOfAddress: false
  },
  {
    name: 'connection_creation_rate',
    title: 'Connections',
    unit: 'New ones per second.',
    format: rate,
    isOfAddress: true
  }
]

export function Quotas (): VNode {
  const quotas = useSearchedList(api('GET /quotas'))
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter quotas' />
      <Opener kind='primary' icon='plus' dialog={<SetQuota />}>Add quota</Opener>
    </div>
    <LoadedTable<Quota>
      label='Quotas'
      from={quotas}
      keyOf={quota => JSON.stringify(quota.entity)}
      textOf={entityText}
      sort='Applies to'
      empty={
        <Empty icon='overview' title='No quotas for clients'>
          Add one to slow down a client that would take more than its share of a broker.
        </Empty>
      }
      columns={[
        { title: 'Applies to', value: entityText },
        ...limits.map(({ name, title, format }) =>
          numberColumn<Quota>(title, quota => quota.values[name], { width: 136, format })
        ),
        actionsColumn(
          80,
          quota =>
            <Opener label={`Edit the quota of ${entityText(quota)}`} dialog={<SetQuota quota={quota} />}>
              Edit
            </Opener>
        )
      ]} />
  </Card>
}

function entityText ({ entity }: Quota): string {
  return Object.entries(entity).map(([type, name]) =>
    `${entityTypes[type as keyof typeof entityTypes]} ${name ?? '(default)'}`
  ).join(', ')
}

function SetQuota ({ quota }: { quota?: Quota }): VNode {
  const hasUsers = useMe().mode !== 'off'
  const types = Object.entries(entityTypes).filter(([type]) => hasUsers || type !== 'user')
  const entityOf = ({ type = types[0]![0], name }: Values): Quota['entity'] => quota?.entity ?? { [type]: name ?? null }
  const limitsOf = (values: Values) => limits.filter(limit => limit.isOfAddress === 'ip' in entityOf(values))
  // If the user has cleared a limit's field, send null to remove the limit. Omit fields that were empty all along.
  const changesOf = (values: Values) =>
    limitsOf(values).filter(({ name }) => name in values || quota?.values[name] !== undefined).map((
      { name }
    ) => [name, numberOf(values[name]) ?? null])
  return <Action
    title={quota === undefined ? 'Add a quota' : `Quota of ${entityText(quota)}`}
    submit='Save'
    needs={onCluster('AlterConfigs')}
    call={values =>
      api('PATCH /quotas', {
        body: {
          entity: entityOf(values),
          values: Object.fromEntries(changesOf(values)),
          ...(quota?.entity.user ?? values.force) !== undefined && { force: true }
        }
      })}
    done={() => 'Saved the quota.'}>
    {values =>
      <>
        {quota === undefined && <Row>
          <Select name='type' label='Applies to' options={types} />
          <Input name='name' label='Name' placeholder='The default for all' />
        </Row>}
        {quota === undefined && 'user' in entityOf(values) && <Force />}
        <div class='columns narrow'>
          {limitsOf(values).map(({ name, title, unit }) =>
            <Input
              key={name}
              name={name}
              label={title}
              hint={unit}
              type='number'
              min={0}
              step='any'
              placeholder='No limit'
              initial={quota?.values[name]} />
          )}
        </div>
      </>}
  </Action>
}
