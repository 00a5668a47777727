import t from 'tap'
import { type AclFlags, aclsIn, flagsOf, principalIn } from '../../../src/cli/acl/acl-flags.ts'
import { aclsOfRole, overlappingIds, sharedAcls } from '../../../src/cli/acl/roles.ts'

const aclsOf = (flags: AclFlags) => aclsIn(flags, principalIn({ user: 'shop', ...flags })!)
const texts = (flags: AclFlags): string[] =>
  aclsOf(flags).map(acl => `${acl.operation} ${acl.resourceType} ${acl.resourceName} ${acl.patternType}`)

t.test('a * at the end makes a prefix, and a tube is a topic that no topic prefix covers', async t => {
  t.strictSame(texts({ operation: ['describe-configs'], topic: 'a,b-*,*', tube: ['c', '*'] }), [
    'DescribeConfigs Topic a literal',
    'DescribeConfigs Topic b- prefixed',
    'DescribeConfigs Topic * literal',
    'DescribeConfigs Topic :tube:c literal',
    'DescribeConfigs Topic :tube: prefixed'
  ])
})

t.test('generated transactional ids are granted only under a whole name', async t => {
  const ids = (flags: AclFlags): string[] => texts(flags).filter(text => text.includes('TransactionalId'))
  t.strictSame(ids({ role: 'producer', topic: 'a' }), ['Write TransactionalId shop/ prefixed'])
  t.strictSame(ids({ role: 'consumer', topic: 'a', group: ['g', 'app-*', '*'] }), ['Write TransactionalId g/ prefixed'])
  for (const user of ['*', 'CN=a', 'User:oauth:a']) t.strictSame(ids({ user, role: 'producer', topic: 'a' }), [], user)
  t.strictSame(ids({ role: 'producer', tube: ['a'] }), [])
})

t.test('flags that would grant something else than was meant are rejected', async t => {
  for (
    const [flags, message] of [
      [{ role: 'consumer', topic: 'a' }, /needs --group/],
      [{ role: 'monitor', topic: 'a' }, /takes no --topic/],
      [{ role: 'producer', topic: 'a', deny: true }, /--deny needs --operation/],
      [{ role: 'producer', topic: 'a', operation: ['Read'] }, /either/],
      [{ role: 'retrying-consumer', topic: 'a*', group: ['g'] }, /whole names/],
      [{ role: 'share-consumer', topic: 'a', group: ['g*'] }, /whole names/],
      [{ role: 'redrive', topic: 'a', group: ['g'], deadLetterSuffix: '*' }, /topicSuffix/],
      [{ operation: ['Read'] }, /no resource/],
      [{ operation: ['Any'], topic: 'a' }, /--operation/],
      [{ operation: ['Read'], topic: '' }, /--topic/],
      [{ operation: ['Read'], topic: '*.a' }, /--topic/],
      [{ operation: ['Read'], tube: [''] }, /empty/],
      [{ operation: ['Read'], topic: 'a', deny: true, host: '10.0.0.0/8' }, /one IP address/],
      [{ operation: ['Read'], topic: 'a', user: '' }, /--user/]
    ] satisfies Array<[AclFlags, RegExp]>
  ) t.throws(() => aclsOf(flags), message, JSON.stringify(flags))
})

t.test('an ACL is printed as the flags that name it', async t => {
  const [acl] = aclsOf({ operation: ['read'], group: ['a*'], literal: true, host: '::FFFF:10.0.0.1', deny: true })
  t.equal(flagsOf(acl!), "--user shop --operation Read --group 'a*' --literal --host 10.0.0.1 --deny")
})

t.test('revoking a role keeps what other roles need', async t => {
  const kept = (role: AclFlags, other: AclFlags): string[] =>
    sharedAcls(aclsOf(role), aclsOf(other)).map(({ operation, resourceName }) => `${operation} ${resourceName}`)
  const consumer: AclFlags = { role: 'consumer', topic: 'a', group: ['g'] }
  t.strictSame(kept(consumer, { operation: ['Read'], topic: 'b' }), ['Read g', 'Write g/'])
  t.strictSame(kept(consumer, { operation: ['Write'], topic: 'a' }), ['DescribeConfigs a'])
  t.strictSame(kept(consumer, { role: 'worker', tube: ['a'] }), [])
  t.strictSame(kept({ role: 'producer', topic: 'a' }, { operation: ['Write'], topic: 'b' }), ['Write shop/'])
})

t.test('a grant finds the users whose transactional ids overlap with its own', async t => {
  const consumer = (user: string, group: string) =>
    aclsOfRole('consumer', { principal: `User:${user}`, topic: ['orders'], group: [group] })
  const all = [
    ...consumer('colleague', 'billing'),
    ...consumer('apart', 'billing-eu'),
    ...consumer('nested', 'billing/eu'),
    ...aclsOfRole('producer', { principal: 'User:billing', topic: ['bills'] })
  ]
  t.same(overlappingIds(consumer('new', 'billing'), all).map(acl => acl.principal), ['User:nested', 'User:billing'])
})
