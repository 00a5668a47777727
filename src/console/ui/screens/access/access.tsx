/** Manages access: users, ACLs, quotas, the reason for a denial, and the audit log. */
import type { VNode } from 'preact'
import { Notice } from '../../components/basics.tsx'
import { Page, Tabs } from '../../components/page.tsx'
import { link } from '../../state/api.ts'
import { useMe } from '../../state/me.ts'
import { Acls, Explain } from './acls.tsx'
import { Audit } from './audit.tsx'
import { PrefixQuotas } from './prefix-quotas.tsx'
import { Quotas } from './quotas.tsx'
import { Users } from './users.tsx'

const tabs = {
  users: 'Users',
  acls: 'ACLs',
  quotas: 'Quotas',
  'prefix-quotas': 'Team quotas',
  explain: 'Why refused?',
  audit: 'Audit'
}

export function Access ({ tab = 'users' }: { tab: string | undefined }): VNode {
  return <Page title='Access'>
    {useMe().mode === 'off' && <Notice tone='info' title='Security is off.'>
      Users and ACLs protect nothing until it is on. <code>ringmq security init</code>{' '}
      sets it up. Quotas for client ids, addresses and names apply anyway.
    </Notice>}
    <Tabs tabs={tabs} current={tab} hrefOf={tab => link('access', tab)} />
    {tab === 'users' && <Users />}
    {tab === 'acls' && <Acls />}
    {tab === 'quotas' && <Quotas />}
    {tab === 'prefix-quotas' && <PrefixQuotas />}
    {tab === 'explain' && <Explain />}
    {tab === 'audit' && <Audit />}
  </Page>
}
