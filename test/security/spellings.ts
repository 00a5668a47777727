/** Spellings of rights and quotas, from the manual and mistaken, each with the rule that every interface must store. */
import type { Test } from 'tap'
import type { Acl, Admin } from '../../src/index.ts'

export interface Right {
  readonly user: string
  readonly type: 'Topic' | 'Group' | 'Tube' | 'TransactionalId'
  readonly name: string
  readonly operation: Acl['operation']
  readonly permission: 'allow' | 'deny'
  readonly host?: string
}

export interface ClientQuota {
  readonly of: 'user' | 'clientId' | 'ip'
  readonly name: string
  readonly limit: 'producer_byte_rate' | 'request_percentage' | 'ringmq.connections'
  readonly amount: string
}

/** Each method resolves to whether the interface has accepted the spelling. */
export interface Interface {
  grant(right: Right): Promise<boolean>
  limit(quota: ClientQuota): Promise<boolean>
  limitNames(name: string): Promise<boolean>
}

type Row = readonly [spelling: unknown, send: (to: Interface) => Promise<boolean>, stored: string | undefined]

const right = (given: Partial<Right>, stored?: string): Row => [
  given,
  to => to.grant({ user: 'alice', type: 'Topic', name: 'a', operation: 'Read', permission: 'allow', ...given }),
  stored
]
const quota = (given: Partial<ClientQuota>, stored?: string): Row => [
  given,
  to => to.limit({ of: 'user', name: 'alice', limit: 'producer_byte_rate', amount: '1000', ...given }),
  stored
]
const names = (name: string, stored?: string): Row => [name, to => to.limitNames(name), stored]

/** A row without a rule must be refused. */
const rows: readonly Row[] = [
  right({}, 'allow User:alice Read Topic a literal *'),
  right({ user: 'User:alice' }, 'allow User:alice Read Topic a literal *'),
  right({ user: 'user:alice', permission: 'deny' }, 'deny User:alice Read Topic a literal *'),
  right({ user: 'oauth:alice' }, 'allow User:oauth:alice Read Topic a literal *'),
  right({ user: 'CN=mailer,O=Acme' }, 'allow User:CN=mailer,O=Acme Read Topic a literal *'),
  right({ user: 'CN=*.example.com' }, 'allow User:CN=*.example.com Read Topic a literal *'),
  right({ user: 'spiffe://acme/shop' }, 'allow User:spiffe://acme/shop Read Topic a literal *'),
  right({ user: '*' }, 'allow User:* Read Topic a literal *'),
  ...['', 'shop-*', 'oauth:*', 'OAuth:alice', 'Group:admins', 'User: alice', 'CN = mailer'].map(user =>
    right({ user })
  ),
  ...['alicee', 'oath:alice', 'admin'].map(user => right({ user, permission: 'deny' })),
  right({ name: 'shop-*' }, 'allow User:alice Read Topic shop- prefixed *'),
  right({ name: 'shop-*', permission: 'deny' }, 'deny User:alice Read Topic shop- prefixed *'),
  right({ name: '*' }, 'allow User:alice Read Topic * literal *'),
  right({ type: 'Tube', name: 'mail' }, 'allow User:alice Read Topic :tube:mail literal *'),
  right({ type: 'Tube', name: '*' }, 'allow User:alice Read Topic :tube: prefixed *'),
  right({ type: 'Group', name: 'shop-*' }, 'allow User:alice Read Group shop- prefixed *'),
  right(
    { type: 'TransactionalId', name: 'shop/*', operation: 'Write' },
    'allow User:alice Write TransactionalId shop/ prefixed *'
  ),
  ...['', '*-eu', 'shop-.*', 'shop-%', 'tube:mail'].map(name => right({ name })),
  ...['a,b', 'shop-**', 'billing '].map(name => right({ type: 'Group', name })),
  right({ type: 'Group', operation: 'Write', permission: 'deny' }),
  right({ host: '10.0.0.7' }, 'allow User:alice Read Topic a literal 10.0.0.7'),
  right({ host: '::FFFF:10.0.0.7' }, 'allow User:alice Read Topic a literal 10.0.0.7'),
  ...['10.0.0.0/8', '10.0.0.*', 'localhost', '0.0.0.0'].map(host => right({ host, permission: 'deny' })),
  quota({ amount: '10MB' }, '{"user":"alice"} {"producer_byte_rate":10000000}'),
  quota({ name: 'User:alice', amount: '1MiB/s' }, '{"user":"alice"} {"producer_byte_rate":1048576}'),
  quota({ name: 'oauth:alice' }, '{"user":"oauth:alice"} {"producer_byte_rate":1000}'),
  quota({ name: '*', limit: 'request_percentage', amount: '9000%' }, '{"user":null} {"request_percentage":9000}'),
  quota({ of: 'clientId', name: '*', amount: '1GB' }, '{"clientId":null} {"producer_byte_rate":1000000000}'),
  quota({ of: 'ip', name: '10.0.0.7', limit: 'ringmq.connections' }, '{"ip":"10.0.0.7"} {"ringmq.connections":1000}'),
  ...['', 'alicee', 'shop-*'].map(name => quota({ name })),
  ...['shop-*', '<default>'].map(name => quota({ of: 'clientId', name })),
  quota({ of: 'ip', name: '10.0.0.0/8', limit: 'ringmq.connections' }),
  ...['', '0', '50%'].map(amount => quota({ amount })),
  names('shop-*', 'shop-* {"jobs":5}'),
  ...['*-eu', ':tube:shop-*', 'a,b'].map(name => names(name))
]

/** Returns all rules as text, and removes them. */
async function takeRules (admin: Admin): Promise<string[]> {
  const [acls, quotas, ofNames] = await Promise.all([admin.listAcls(), admin.listQuotas(), admin.listPrefixQuotas()])
  for (const acl of acls) await admin.deleteAcls(acl)
  for (const { entity, values } of quotas) await admin.setQuotas(entity, { [Object.keys(values)[0]!]: null })
  for (const { name } of ofNames) await admin.setPrefixQuota(name, { jobs: null })
  return [
    ...acls.map(({ permission, principal, operation, resourceType, resourceName, patternType, host }) =>
      [permission, principal, operation, resourceType, resourceName, patternType, host].join(' ')
    ),
    ...quotas.map(({ entity, values }) => `${JSON.stringify(entity)} ${JSON.stringify(values)}`),
    ...ofNames.map(({ name, limits }) => `${name} ${JSON.stringify(limits)}`)
  ]
}

/** @param admin  of a broker that has the user alice, and no rules */
export async function checkSpellings (t: Test, admin: Admin, through: Interface): Promise<void> {
  for (const [spelling, send, stored] of rows) {
    const outcome = { isAccepted: await send(through), rules: await takeRules(admin) }
    t.same(outcome, { isAccepted: stored !== undefined, rules: stored ? [stored] : [] }, JSON.stringify(spelling))
  }
}
