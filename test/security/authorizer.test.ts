/** The authorizer and the ACL filters, against a plain model of Kafka's rules. */
import t from 'tap'
import {
  type Acl,
  type AclFilter,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from '../../src/protocol/domain/acl.ts'
import { aclsMatching } from '../../src/security/acl-filter.ts'
import { Authorizer, cachedMax, type Subject } from '../../src/security/authorizer.ts'
import { canonicalAddress } from '../../src/protocol/domain/ip-address.ts'
import { aclKey, SecurityTables } from '../../src/security/tables.ts'
import fc from '../support/properties.ts'
import { aclOf } from './acls.ts'

const { Read, Write, Delete, Alter, Describe, AlterConfigs, DescribeConfigs, All } = Operation
const { Topic, Group } = ResourceType
const alice: Subject = { principal: 'User:alice', host: '10.0.0.1' }
const operations = [Read, Write, Delete, Alter, Describe, AlterConfigs, DescribeConfigs]
const implying: Record<number, number[]> = {
  [Describe]: [Read, Write, Delete, Alter],
  [DescribeConfigs]: [AlterConfigs]
}

function model (acls: readonly Acl[], operation: number, name: string): boolean {
  const matching = acls.filter(acl =>
    acl.resourceType === Topic && [alice.principal, 'User:*'].includes(acl.principal) &&
    [alice.host, '*'].includes(acl.host) &&
    (acl.patternType === PatternType.Prefixed
      ? name.startsWith(acl.resourceName)
      : ['*', name].includes(acl.resourceName))
  )
  const has = (permission: number, named: readonly number[]): boolean =>
    matching.some(acl => acl.permissionType === permission && [All, ...named].includes(acl.operation))
  return has(Permission.Allow, [operation, ...implying[operation] ?? []]) && !has(Permission.Deny, [operation])
}

const anyAcl = fc.record({
  resourceType: fc.constantFrom(Topic, Topic, Topic, Group),
  resourceName: fc.constantFrom('*', 'a', 'ab', 'b'),
  patternType: fc.constantFrom(PatternType.Literal, PatternType.Prefixed),
  principal: fc.constantFrom('User:alice', 'User:*', 'User:alice', 'User:bob'),
  host: fc.constantFrom('*', '*', '10.0.0.1', '10.0.0.2'),
  operation: fc.constantFrom(All, All, ...operations),
  permissionType: fc.constantFrom(Permission.Allow, Permission.Deny)
})
/** One name for each way in which the patterns above can match. */
const names = ['a', 'ab', 'b', 'ax', 'abx', 'bx', '*x', 'x']

t.test('decisions follow the model through additions and removals', async t => {
  fc.assert(fc.property(fc.array(fc.oneof(anyAcl, anyAcl, fc.nat()), { size: 'medium', maxLength: 12 }), steps => {
    const authorizer = new Authorizer()
    const acls: Acl[] = []
    return steps.every(step => {
      if (typeof step !== 'number') authorizer.add(acls[acls.push(step) - 1]!)
      else if (acls.length > 0) authorizer.remove(acls.splice(step % acls.length, 1)[0]!)
      return operations.every(operation => {
        const expected = names.map(name => model(acls, operation, name))
        return authorizer.any(alice, operation, Topic) === expected.includes(true) &&
          names.every((name, i) =>
            authorizer.allows(alice, operation, Topic, name) === expected[i] &&
            authorizer.explain(alice, operation, Topic, name).isAllowed === expected[i]
          )
      })
    })
  }))
  t.pass()
})

t.test('the separation of tubes changes no decision', async t => {
  const resourceName = fc.constantFrom('*', '*', 'a', ':', ':tube:', ':tube:a')
  const decisions = ({ acls, separatesTubes }: SecurityTables): string => {
    const authorizer = new Authorizer(acls.values(), separatesTubes)
    const named = [Topic, Group].flatMap(type =>
      ['a', 'x', ':tube:a', ':tube:x'].map(name => authorizer.operations(alice, type, name))
    )
    return String([named, authorizer.any(alice, Write, Topic)])
  }
  fc.assert(fc.property(fc.array(fc.tuple(anyAcl, resourceName), { maxLength: 8 }), acls => {
    const tables = new SecurityTables()
    for (const [acl, resourceName] of acls) {
      tables.apply({ kind: 'acl-created', acl: { ...acl, resourceName }, author: '' })
    }
    const before = decisions(tables)
    tables.separateTubes()
    return decisions(SecurityTables.unpack(tables.pack())) === before
  }))
  t.pass()
})

t.test('an explanation names the deciding ACL', async t => {
  const allow = aclOf({ resourceName: '*' })
  const deny = aclOf({ resourceName: 'secret', patternType: PatternType.Prefixed, permissionType: Permission.Deny })
  const authorizer = new Authorizer([allow, deny])
  t.same(authorizer.explain(alice, Read, Topic, 'secrets'), { isAllowed: false, acl: deny })
  t.same(authorizer.explain(alice, Describe, Topic, 'secrets'), { isAllowed: true, acl: allow })
  t.same(authorizer.explain(alice, Write, Topic, 'secrets'), { isAllowed: false, acl: undefined })
})

t.test('a host matches however its address is written', async t => {
  const denied = ['0:0:0:0:0:0:0:1', '::FFFF:10.0.0.1'].map(host => aclOf({ host, permissionType: Permission.Deny }))
  const authorizer = new Authorizer([aclOf(), ...denied])
  const mayRead = (host: string): boolean => authorizer.allows({ ...alice, host }, Read, Topic, 'orders')
  t.same(['::1', '10.0.0.1', '::2', '10.0.0.2'].map(mayRead), [false, false, true, true])
  t.equal(canonicalAddress('fe80:0::1%eth0'), 'fe80::1')
  for (const text of ['', 'localhost', '1.2.3', '1.2.3.4.', '1.2.3.256', ':::', '::1]/']) {
    t.equal(canonicalAddress(text), undefined, text)
  }
})

t.test('the cache is bounded, also for long names', async t => {
  const authorizer = new Authorizer([aclOf({ resourceName: '*' })])
  const long = 'x'.repeat(1000)
  let most = 0
  for (let i = 0; i < 7000; i++) {
    authorizer.operations(alice, Topic, long + i)
    most = Math.max(most, authorizer.cached)
  }
  t.ok(most > cachedMax / 2 && most <= cachedMax)
  t.ok(authorizer.cached < most)
  t.ok(authorizer.allows(alice, Read, Topic, 'orders'))
})

t.test('names without any right, and very long ones, do not displace cached decisions', async t => {
  const authorizer = new Authorizer([aclOf({ resourceName: '*' })])
  t.notOk(authorizer.allows({ ...alice, principal: 'User:bob' }, Read, Topic, 'orders'))
  t.ok(authorizer.allows(alice, Read, Topic, 'x'.repeat(20_000)))
  t.equal(authorizer.cached, 0)
})

t.test('filters select by pattern type as in Kafka', async t => {
  const { Any, Match, Literal, Prefixed } = PatternType
  const acls = [
    aclOf(),
    aclOf({ resourceName: '*' }),
    aclOf({ resourceName: 'ord', patternType: Prefixed }),
    aclOf({ patternType: Prefixed, principal: 'User:*' })
  ]
  const tables = { acls: new Map(acls.map(acl => [aclKey(acl), acl])), separatesTubes: true }
  const select = (filter: Partial<AclFilter>): number[] =>
    aclsMatching({ ...aclOf(), principal: null, ...filter }, tables).map(acl => acls.indexOf(acl))
  t.same([Any, Match, Literal, Prefixed].map(patternType => select({ patternType })), [[0, 3], [0, 1, 2, 3], [0], [3]])
  t.same(select({ patternType: Match, resourceName: 'order' }), [1, 2])
  t.same(select({ patternType: Match, resourceName: ':tube:mail' }), [], 'the wildcard does not apply to a tube')
  t.same(select({ patternType: Prefixed, resourceName: null }), [2, 3])
  t.same(select({ patternType: Any, principal: 'User:alice' }), [0], 'a principal is compared literally')
  t.same(select({ principal: 'User:alice' }), [0])
  for (
    const other of [{ host: '::1' }, { operation: All }, { permissionType: Permission.Deny }, { resourceType: Group }]
  ) {
    t.same(select(other), [])
  }
})
