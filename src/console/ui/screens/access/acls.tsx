/** The screens that list and edit ACLs, and that explain why an operation is allowed or denied. */
import type { ComponentChildren, VNode } from 'preact'
import type { Acl, ListedAcl } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Notice } from '../../components/basics.tsx'
import { AddressForm, Checkbox, Input, Row, Select, type Values } from '../../components/fields.tsx'
import { Loaded } from '../../components/page.tsx'
import { actionsColumn, Filter, Table } from '../../components/table.tsx'
import { useAddress } from '../../state/address.ts'
import { api, type Body, seen } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { usePolled } from '../../state/polling.ts'
import { useSearchedList } from '../../state/search.ts'
import { plural, sentence } from '../../text/format.ts'

const operations = [
  'Read',
  'Write',
  'Describe',
  'Create',
  'Delete',
  'Alter',
  'DescribeConfigs',
  'AlterConfigs',
  'All'
] as const
const resourceTypes = ['Topic', 'Group', 'Tube', ['TransactionalId', 'Transactional id'], 'Cluster'] as const
const tubePrefix = ':tube:'

type Resource = Pick<Acl, 'resourceType' | 'resourceName'>

/** Maps form values to an ACL resource. Kafka's ACLs have no type for tubes, so a tube is the topic `:tube:NAME`. */
function resourceOf ({ type = 'Topic', name = '' }: Values): Resource {
  if (type === 'Cluster') return { resourceType: type, resourceName: 'kafka-cluster' }
  if (type === 'Tube') return { resourceType: 'Topic', resourceName: tubePrefix + name }
  return { resourceType: type as Acl['resourceType'], resourceName: name }
}

const endsInStar = (name: string): boolean => name !== '*' && name.endsWith('*')

/** Lists all ACLs, or only those that apply to `topic` if it is given. */
export function Acls ({ topic }: { topic?: string }): VNode {
  const query = topic === undefined ? {} : { resourceType: 'Topic', resourceName: topic, patternType: 'match' } as const
  const isOff = useMe().mode === 'off'
  const acls = useSearchedList(isOff ? undefined : api('GET /acls', { query }))
  if (isOff) {
    return <Card>
      <Empty icon='shield' title='ACLs need security' isCertain>
        Turn it on, then say here who may read and write what.
      </Empty>
    </Card>
  }
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter ACLs' />
      <Opener icon='plus' kind={topic === undefined ? 'primary' : undefined} dialog={<AddAcl topic={topic} />}>
        Add ACL
      </Opener>
    </div>
    <Loaded from={acls}>
      {({ items }) =>
        <AclTable
          acls={items}
          isEditable
          empty={
            <Empty icon='shield' title='No ACLs'>
              With security on, only super users have access. Add an ACL to let others in.
            </Empty>
          } />}
    </Loaded>
  </Card>
}

export function AclTable (
  { acls, empty, isEditable = false }: { acls: readonly ListedAcl[], empty: ComponentChildren, isEditable?: boolean }
): VNode {
  const textOf = (acl: Acl): string => `${acl.permission} ${acl.principal} ${acl.operation} ${resourceText(acl)}`
  return <Table<ListedAcl>
    label='ACLs'
    rows={acls}
    keyOf={acl => JSON.stringify(acl)}
    textOf={isEditable ? textOf : undefined}
    sort='Principal'
    empty={empty}
    columns={[
      { title: 'Principal', value: acl => acl.principal },
      {
        title: 'Right',
        width: 180,
        value: acl => acl.operation,
        cell: acl =>
          <>
            <Badge tone={acl.permission === 'allow' ? 'good' : 'bad'}>{acl.permission}</Badge> {acl.operation}
          </>
      },
      {
        title: 'Resource',
        wraps: true,
        value: resourceText,
        cell: acl =>
          <>
            {resourceText(acl)} <Ineffective reason={acl.ineffective} />
          </>
      },
      { title: 'From', width: 120, isMinor: true, value: acl => acl.host === '*' ? 'Any host' : acl.host },
      isEditable &&
      actionsColumn(
        92,
        ({ ineffective, ...acl }) =>
          <Opener kind='danger' label={`Delete ACL: ${textOf(acl)}`} dialog={<DeleteAcl acl={acl} />}>Delete</Opener>
      )
    ]} />
}

export function Ineffective ({ reason }: { reason: string | undefined }): VNode | null {
  return reason === undefined ? null : <>
    <Badge tone='warning'>Matches nothing</Badge> <span class='muted'>{sentence(reason)}</span>
  </>
}

function resourceText ({ resourceType, resourceName, patternType }: Acl): string {
  if (resourceType === 'Cluster') return 'Cluster'
  const isTube = resourceType === 'Topic' && resourceName.startsWith(tubePrefix)
  return `${isTube ? `Tube ${resourceName.slice(tubePrefix.length)}` : `${resourceType} ${resourceName}`}${
    patternType === 'prefixed' ? '*' : endsInStar(resourceName) ? ' (literal)' : ''
  }`
}

export function AddAcl ({ principal, topic }: { principal?: string, topic?: string | undefined }): VNode {
  const aclsOf = (values: Values): Body<'POST /acls'>['acls'] => {
    const chosen = operations.filter(operation => operation in values)
    const permission = values.permission === 'deny' ? 'deny' : 'allow'
    return chosen.map(operation => ({
      principal: values.principal!,
      operation,
      ...resourceOf(values),
      permission,
      host: values.host ?? '*'
    }))
  }
  return <Action
    title='Add ACLs'
    submit='Add'
    needs={onCluster('Alter')}
    call={values => api('POST /acls', { body: { acls: aclsOf(values), ...'force' in values && { force: true } } })}
    done={(_result, values) => `Added ${plural(aclsOf(values).length, 'ACL')}.`}>
    {({ type, permission, ...values }) =>
      <>
        <Row>
          <Input
            name='principal'
            label='Principal'
            initial={principal}
            hint='Such as alice, CN=mailer or oauth:SUBJECT. * means all.'
            required />
          <Select name='permission' label='Permission' options={[['allow', 'Allow'], ['deny', 'Deny']]} />
          <Input name='host' label='From host' placeholder='Any' hint='One IP address.' />
        </Row>
        {permission === 'deny' && <Force />}
        <Row>
          <Select name='type' label='Resource type' options={resourceTypes} />
          {type !== 'Cluster' &&
            <Input
              name='name'
              label='Resource name'
              initial={topic}
              required
              hint='* means all, and shop-* is a prefix.' />}
        </Row>
        <fieldset>
          <legend>Operations</legend>
          {operations.map(operation =>
            <Checkbox key={operation} name={operation} label={operation} initial={operation === 'Read'} />
          )}
        </fieldset>
        {!operations.some(operation => operation in values) &&
          <Notice tone='info'>Choose at least one operation.</Notice>}
        <p class='muted'>A producer needs Write on its topic. A consumer needs Read on its topic and on its group.</p>
      </>}
  </Action>
}

export function Force (): VNode {
  return <Checkbox name='force' label='Force it for a user that has no password' />
}

function DeleteAcl ({ acl }: { acl: Acl }): VNode {
  return <Action
    title='Delete the ACL'
    submit='Delete ACL'
    isDestructive
    needs={onCluster('Alter')}
    call={(_values, { acls }) => api('DELETE /acls', { query: { ...acl, ...seen({ count: acls.length }) } })}
    preview={() => api('DELETE /acls', { query: { ...acl, dryRun: true } })}
    showPreview={({ acls }) => <AclTable acls={acls} empty={<p>The ACL no longer exists.</p>} />}
    done={({ acls }) => `Deleted ${plural(acls.length, 'ACL')}.`}>
    <p>The change applies at once, also to open connections.</p>
  </Action>
}

export function Explain (): VNode {
  const { query } = useAddress()
  const { resourceType, resourceName } = resourceOf(query)
  const operation = query.operation as Acl['operation'] | undefined
  const isNamed = query.type === 'Cluster' || query.name !== undefined
  const verdict = usePolled(
    operation === undefined || !isNamed
      ? undefined
      : api('GET /acls/explain', {
        query: {
          operation,
          resourceType,
          resourceName,
          principal: query.principal,
          host: query.host
        }
      })
  )
  const answer = operation && (isNamed
    ? <Loaded from={verdict}>
      {({ isAllowed, detail, acls, host }) =>
        <>
          <Notice tone={isAllowed ? 'good' : 'bad'}>
            {sentence(detail)} This holds for clients at {host}.
          </Notice>
          <AclTable acls={acls} empty={null} />
        </>}
    </Loaded>
    : <Notice tone='info'>Enter the name of the resource.</Notice>)
  return <Card title='Why refused?' hint='Checks an operation as the broker would, without doing it.'>
    <AddressForm answer={answer}>
      <Row>
        <Input name='principal' label='Principal' initial={query.principal} placeholder='Yourself' />
        <Select
          name='operation'
          label='Operation'
          initial={operation}
          options={operations.filter(operation => operation !== 'All')} />
        <Select name='type' label='Resource type' initial={query.type} options={resourceTypes} />
        <Input name='name' label='Resource name' initial={query.name} />
        <Input name='host' label='From host' initial={query.host} placeholder='Yours' />
        <div class='actions'>
          <button type='submit' class='button primary'>Check</button>
        </div>
      </Row>
    </AddressForm>
  </Card>
}
