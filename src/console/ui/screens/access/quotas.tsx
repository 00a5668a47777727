/** The quotas of users, client ids and addresses. */
import type { VNode } from 'preact'
import type { Quota } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty } from '../../components/basics.tsx'
import { Input, Row, Select, type Values } from '../../components/fields.tsx'
import { actionsColumn, Filter, LoadedTable } from '../../components/table.tsx'
import { api, seen } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { useSearchedList } from '../../state/search.ts'
import { useShown } from '../../state/shown.ts'
import { byteRateLimit, count } from '../../text/format.ts'
import { Force, Ineffective } from './acls.tsx'

type Entity = Quota['entity']

const entityTypes = { user: 'User', clientId: 'Client id', ip: 'Address' }

const ofClients = (entity: Entity): boolean => !('ip' in entity)
const sizeHint = 'Bytes per second, such as 10MB.'
const perSecond = (value: number): string => `${value}/s`

const limits = [
  { name: 'producer_byte_rate', title: 'Produce', hint: sizeHint, format: byteRateLimit, fits: ofClients },
  { name: 'consumer_byte_rate', title: 'Fetch', hint: sizeHint, format: byteRateLimit, fits: ofClients },
  {
    name: 'request_percentage',
    title: 'Request time',
    hint: 'Per cent of a thread.',
    format: (value: number) => `${value} %`,
    fits: ofClients
  },
  {
    name: 'controller_mutation_rate',
    title: 'Partition changes',
    hint: 'Per second.',
    format: perSecond,
    fits: ofClients
  },
  {
    name: 'connection_creation_rate',
    title: 'New connections',
    hint: 'Per second.',
    format: perSecond,
    fits: (entity: Entity) => 'ip' in entity
  },
  {
    name: 'ringmq.connections',
    title: 'Open connections',
    hint: 'At the same time.',
    format: count,
    fits: (entity: Entity) => !('clientId' in entity)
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
        {
          title: 'Applies to',
          wraps: true,
          value: entityText,
          cell: quota =>
            <>
              {entityText(quota)} <Ineffective reason={quota.ineffective} />
            </>
        },
        { title: 'Limits on each broker', wraps: true, cell: quota => <Limits quota={quota} /> },
        actionsColumn(160, quota =>
          <>
            {quota.ineffective === undefined &&
              <Opener label={`Edit the quota of ${entityText(quota)}`} dialog={<SetQuota opened={quota} />}>
                Edit
              </Opener>}
            <Opener
              kind='danger'
              label={`Delete the quota of ${entityText(quota)}`}
              dialog={<DeleteQuota opened={quota} />}>
              Delete
            </Opener>
          </>)
      ]} />
  </Card>
}

function entityText ({ entity }: Quota): string {
  return Object.entries(entity).map(([type, name]) =>
    `${entityTypes[type as keyof typeof entityTypes]} ${name ?? '(default)'}`
  ).join(', ')
}

function Limits ({ quota: { values } }: { quota: Quota }): VNode {
  return <div class='badges'>
    {limits.filter(({ name }) => name in values).map(({ name, title, format }) =>
      <Badge key={name}>{title}: {format(values[name]!)}</Badge>
    )}
  </div>
}

function useQuota<Opened extends Quota | undefined> (opened: Opened) {
  const search = JSON.stringify(opened?.entity)
  const call = api('GET /quotas', { query: { search } })
  return useShown(opened, call, ({ items }) => items.find(({ entity }) => JSON.stringify(entity) === search) as Opened)
}

function DeleteQuota ({ opened }: { opened: Quota }): VNode {
  const [quota, reload] = useQuota(opened)
  const { entity, values } = quota
  const body = { entity, values: Object.fromEntries(Object.keys(values).map(name => [name, null])) }
  return <Action
    title={`Delete the quota of ${entityText(quota)}`}
    submit='Delete quota'
    isDestructive
    needs={onCluster('AlterConfigs')}
    reload={reload}
    call={() => api('PATCH /quotas', { query: seen({ entity, values }), body })}
    done={() => 'Deleted the quota.'}>
    <Limits quota={quota} />
  </Action>
}

function SetQuota ({ opened }: { opened?: Quota }): VNode {
  const [quota, reload] = useQuota(opened)
  const hasUsers = useMe().mode !== 'off'
  const types = Object.entries(entityTypes).filter(([type]) => hasUsers || type !== 'user')
  const entityOf = ({ type = types[0]![0], name = '' }: Values): Entity => quota?.entity ?? { [type]: name }
  const limitsOf = (values: Values) => limits.filter(({ fits }) => fits(entityOf(values)))
  return <Action
    title={quota === undefined ? 'Add a quota' : `Quota of ${entityText(quota)}`}
    submit='Save'
    needs={onCluster('AlterConfigs')}
    reload={quota && reload}
    call={(values, _preview, edited) => {
      // A field that the user has cleared removes its limit.
      const changes = limitsOf(values).filter(({ name }) => quota === undefined ? name in values : edited.has(name))
        .map(({ name }) => [name, values[name] ?? null])
      return api('PATCH /quotas', {
        query: quota && seen({ entity: quota.entity, values: quota.values }),
        body: {
          entity: entityOf(values),
          values: Object.fromEntries(changes),
          isNew: quota === undefined,
          ...(quota?.entity.user ?? values.force) !== undefined && { force: true }
        }
      })
    }}
    done={() => 'Saved the quota.'}>
    {values =>
      <>
        {quota === undefined && <Row>
          <Select name='type' label='Applies to' options={types} />
          <Input name='name' label='Name' hint='* is the default for each without a quota of its own.' required />
        </Row>}
        {quota === undefined && 'user' in entityOf(values) && <Force />}
        <div class='columns narrow'>
          {limitsOf(values).map(({ name, title, hint }) =>
            <Input
              key={name}
              name={name}
              label={title}
              hint={hint}
              placeholder='No limit'
              initial={quota?.values[name]} />
          )}
        </div>
      </>}
  </Action>
}
