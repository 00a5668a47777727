/** A thread's copy of users and ACLs, with a controller whose messages are lost, repeated or outdated. */
import t from 'tap'
import type { SecuritySynced } from '../../../src/actors/controller/messages.ts'
import { MetadataState } from '../../../src/actors/controller/metadata/state.ts'
import { Operation, ResourceType, tubeResource } from '../../../src/protocol/domain/acl.ts'
import { newLevel } from '../../../src/protocol/domain/versions.ts'
import { SecurityCache, type SecurityChange } from '../../../src/net/gateway/security-cache.ts'
import type { SecurityRecord } from '../../../src/security/records.ts'
import { SecurityTables } from '../../../src/security/tables.ts'
import { aclOf, verifier } from '../../security/acls.ts'

const mechanism = 'SCRAM-SHA-256'
const author = 'User:admin'
const grant: SecurityRecord = { kind: 'acl-created', acl: aclOf(), author }
const revoke: SecurityRecord = { kind: 'acl-removed', acl: aclOf(), author }
const set = (user: string, disconnect = false): SecurityRecord => ({
  kind: 'credential-set',
  user,
  mechanism,
  verifier,
  disconnect,
  author
})
const remove = (user: string): SecurityRecord => ({ kind: 'credential-removed', user, mechanism, author })

class Kit {
  tables = new SecurityTables()
  readonly changes: SecurityChange[] = []
  readonly requests: Array<(reply: SecuritySynced | undefined) => void> = []
  readonly timers: Array<() => void> = []
  readonly cache = new SecurityCache({
    sync: (_version, done) => this.requests.push(done),
    later: (_delayMs, callback) => this.timers.push(callback)
  })

  constructor () {
    this.cache.onChange(change => this.changes.push(change))
  }

  get mayRead (): boolean {
    const alice = { principal: 'User:alice', host: '::1' }
    return this.cache.authorizer.allows(alice, Operation.Read, ResourceType.Topic, 'orders')
  }

  /** Applies records at the controller, and returns the function that delivers their push. */
  commit (...records: SecurityRecord[]): () => void {
    for (const record of records) this.tables.apply(record)
    const { version } = this.tables
    return () => this.cache.change({ version, records, offset: version })
  }

  reply (isCurrent = true): void {
    this.requests.shift()!({
      kind: 'security-synced',
      correlation: 0,
      tables: this.tables.pack(),
      offset: 0,
      isCurrent
    })
  }
}

t.test('a repeated push changes nothing, and a lost one is fetched', async t => {
  const kit = new Kit()
  const granted = kit.commit(grant)
  granted()
  t.ok(kit.mayRead)
  kit.commit(revoke)()
  granted()
  t.notOk(kit.mayRead)
  kit.commit(grant)()
  kit.commit(revoke)
  kit.commit(set('bob'))()
  kit.reply()
  t.notOk(kit.mayRead)
  t.same(kit.cache.credential('bob', mechanism), verifier)
  t.same([kit.requests, kit.timers], [[], []])
})

t.test('a wildcard from before level 19 keeps its tubes, and a later one has none', async t => {
  const [kit, state] = [new Kit(), new MetadataState([])]
  kit.tables = state.security
  const grantAll = (principal: string): () => void =>
    kit.commit({ kind: 'acl-created', acl: aclOf({ principal, resourceName: '*' }), author })
  const readers = (name: string): string[] =>
    ['User:early', 'User:late'].filter(principal =>
      kit.cache.authorizer.allows({ principal, host: '::1' }, Operation.Read, ResourceType.Topic, name)
    )
  state.apply({ kind: 'feature-finalized', level: newLevel - 1 })
  grantAll('User:early')()
  state.apply({ kind: 'feature-finalized', level: newLevel })
  grantAll('User:late')()
  t.same(readers(tubeResource('mail')), ['User:early'], 'a thread that has missed the rise does not apply the push')
  kit.reply()
  t.same(readers(tubeResource('mail')), ['User:early'])
  t.same(readers('orders'), ['User:early', 'User:late'])
  state.apply({ kind: 'feature-finalized', level: newLevel })
  t.equal(state.security.acls.size, 3, 'a repeated record adds nothing')
})

t.test('a gap during a request is fetched afterwards', async t => {
  const kit = new Kit()
  kit.cache.sync()
  kit.cache.change({ version: 1, records: [], offset: 1 })
  kit.reply()
  kit.commit(grant)
  kit.timers.shift()!()
  kit.reply()
  t.ok(kit.mayRead)
})

t.test('the cache is current only once confirmed, and never goes back with a restarted controller', async t => {
  const kit = new Kit()
  kit.commit(grant)
  const stored = new SecurityTables(kit.tables)
  kit.cache.sync()
  kit.requests.shift()!(undefined)
  t.match(kit.cache, { isLoaded: false, isCurrent: false })
  kit.timers.shift()!()
  kit.reply(false)
  t.match(kit.cache, { isLoaded: true, isCurrent: false })
  kit.commit(revoke)
  kit.timers.shift()!()
  kit.reply()
  kit.tables = stored
  kit.cache.sync()
  kit.reply(false)
  t.same([kit.cache.isCurrent, kit.mayRead], [true, false])
})

for (const way of ['pushed', 'fetched']) {
  t.test(`deleted and disconnected users are reported when ${way}, also if created again`, async t => {
    const kit = new Kit()
    kit.commit(...['deleted', 'again', 'rotated', 'leaked'].map(user => set(user)))()
    const push = kit.commit(
      remove('deleted'),
      remove('again'),
      set('again'),
      set('rotated'),
      set('leaked', true),
      set('new')
    )
    if (way === 'pushed') push()
    else {
      kit.cache.sync()
      kit.reply()
    }
    const { users, disconnected } = kit.changes.at(-1)!
    t.same([...disconnected].sort(), ['again', 'deleted', 'leaked'])
    t.equal(users.size, 5)
  })
}
