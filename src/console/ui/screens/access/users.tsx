/** The console page that manages the users who log in with a password. */
import type { VNode } from 'preact'
import type { User } from '../../../api/schemas/access.ts'
import { Action, onCluster, Opener } from '../../components/action.tsx'
import { Badge, Card, Empty, Notice } from '../../components/basics.tsx'
import { Input, Select } from '../../components/fields.tsx'
import { actionsColumn, Filter, linkColumn, LoadedTable } from '../../components/table.tsx'
import { api, link, seen } from '../../state/api.ts'
import { useSearchedList } from '../../state/search.ts'
import { queryString } from '../../text/command.ts'
import { AclTable, AddAcl } from './acls.tsx'

const aclsLink = ({ name }: User): string => link('access', 'acls') + queryString({ filter: `User:${name}` })

export function Users (): VNode {
  const users = useSearchedList(api('GET /users'))
  const names = users.data?.items.map(user => user.name) ?? []
  return <Card>
    <div class='toolbar'>
      <Filter label='Filter users' />
      <Opener kind='primary' icon='plus' dialog={<AddUser existing={names} />}>Add user</Opener>
    </div>
    <LoadedTable<User>
      label='Users'
      from={users}
      keyOf={user => user.name}
      textOf={user => user.name}
      sort='User'
      empty={
        <Empty icon='shield' title='No users yet'>
          Add one for each application, then grant it rights. The first administrator is not listed.
        </Empty>
      }
      columns={[
        linkColumn('User', user => user.name, aclsLink),
        {
          title: 'Mechanisms',
          isMinor: true,
          cell: ({ credentials }) => credentials.map(({ mechanism }) => <Badge key={mechanism}>{mechanism}</Badge>)
        },
        actionsColumn(250, ({ name }) =>
          <>
            <Opener label={`Grant rights to ${name}`} dialog={<AddAcl principal={`User:${name}`} />}>Grant</Opener>
            <Opener label={`Password of ${name}`} dialog={<ChangePassword name={name} />}>Password</Opener>
            <Opener kind='danger' label={`Delete ${name}`} dialog={<DeleteUser name={name} />}>Delete</Opener>
          </>)
      ]} />
  </Card>
}

function AddUser ({ existing }: { existing: readonly string[] }): VNode {
  return <Action
    title='Add a user'
    submit='Add'
    needs={onCluster('Alter')}
    call={({ name, password }) =>
      api('PUT /users/:name', { name: name!, body: { password: password!, exists: false } })}
    done={(_result, { name }) => `Added ${name}. Choose “Grant” to give it rights.`}>
    {({ name = '' }) =>
      <>
        <Input name='name' label='Name' required />
        <Input name='password' label='Password' type='password' autocomplete='new-password' required />
        {existing.includes(name) &&
          <Notice tone='warning'>This user exists. To replace its password, choose “Password” in its row.</Notice>}
      </>}
  </Action>
}

function ChangePassword ({ name }: { name: string }): VNode {
  return <Action
    title={`Change the password of ${name}`}
    submit='Change password'
    needs={onCluster('Alter')}
    call={({ password, disconnect }) =>
      api('PUT /users/:name', {
        name,
        body: { password: password!, disconnect: disconnect === 'close', exists: true }
      })}
    done={() => `Changed the password of ${name}.`}>
    <Input name='password' label='New password' type='password' autocomplete='new-password' required />
    <Select
      name='disconnect'
      label='Open connections'
      hint='Either way, running clients with the old password fail as soon as they need another connection.'
      required
      options={[['', 'Choose…'], ['close', 'Close them, as after a leak'], ['keep', 'Leave them open']]} />
  </Action>
}

function DeleteUser ({ name }: { name: string }): VNode {
  return <Action
    title={`Delete ${name}`}
    submit='Delete user'
    isDestructive
    needs={onCluster('Alter')}
    call={(_values, { fingerprint }) => api('DELETE /users/:name', { name, query: seen({ fingerprint }) })}
    preview={() => api('GET /users/:name', { name })}
    showPreview={({ grants, schedules }) =>
      <>
        {schedules.length > 0 &&
          <Notice tone='warning' title='Its schedules will be suspended:'>{schedules.join(', ')}.</Notice>}
        <AclTable acls={grants} empty={<p>The user has no grants.</p>} />
      </>}
    done={() => `Deleted ${name}.`}>
    <p>The user loses its login and its grants. Its denials and quotas stay, and apply to a new user of this name.</p>
  </Action>
}
