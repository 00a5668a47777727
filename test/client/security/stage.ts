/** A secured broker, RingMQ or Kafka, and users with few rights on it. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import type { Test } from 'tap'
import { aclsOfRole, type Role, type RoleResources } from '../../../src/cli/acl/roles.ts'
import { type Acl, type Admin, type ConnectionEvent, RingMQ, type RingMQOptions } from '../../../src/index.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'

export const passwordOf = (user: string): string => `${user}'s pässword`

export class Stage {
  readonly address: string
  readonly folder: SecurityFolder
  /** The administrator's client. */
  readonly root: RingMQ
  readonly admin: Admin

  constructor (t: Test, address: string, folder: SecurityFolder) {
    this.address = address
    this.folder = folder
    this.root = this.connect(t, folder.login())
    this.admin = this.root.admin()
  }

  connect (t: Test, options: Partial<RingMQOptions>): RingMQ {
    const client = new RingMQ({ brokers: this.address, timeout: '2m', ...options })
    t.teardown(async () => await client.close())
    return client
  }

  /** Returns the error that ends a client's first connection, without waiting until the client gives up. */
  async firstFailure (t: Test, options: Partial<RingMQOptions>): Promise<unknown> {
    const closed = watchConnections(t, 'close')
    const client = this.connect(t, options)
    client.admin().listTopics().catch(() => {})
    const failure = (): unknown => closed.find(({ error }) => error !== undefined)?.error
    await until(() => failure() !== undefined)
    await client.close({ timeout: 0 })
    return failure()
  }

  /** Creates a user without rights. @returns the options with which it logs in */
  async addUser (user: string): Promise<RingMQOptions & ReturnType<SecurityFolder['login']>> {
    await this.admin.setUser(user, { password: passwordOf(user), disconnect: false })
    // Kafka applies a change a moment after it has confirmed it.
    await until(async () =>
      (await this.admin.listUsers()).some(({ name, credentials }) => name === user && credentials.length === 2)
    )
    return { brokers: this.address, ...this.folder.login(user, passwordOf(user)) }
  }

  /** Returns the client of a new user that has only this role. */
  async as (t: Test, user: string, role: Role, resources: Omit<RoleResources, 'principal'>): Promise<RingMQ> {
    const login = await this.addUser(user)
    await this.grant(user, role, resources)
    return this.connect(t, login)
  }

  async grant (user: string, role: Role, resources: Omit<RoleResources, 'principal'>): Promise<void> {
    await this.allow(aclsOfRole(role, { principal: `User:${user}`, ...resources }))
  }

  async allow (acls: readonly Acl[]): Promise<void> {
    await this.admin.createAcls(acls)
    for (const acl of acls) await until(async () => (await this.admin.listAcls(acl)).length > 0)
  }

  /** Takes rights from a user. @returns the deleted ACLs */
  async revoke (user: string, only: Partial<Acl> = {}): Promise<Acl[]> {
    const filter = { principal: `User:${user}`, ...only }
    const deleted = await this.admin.deleteAcls(filter)
    await until(async () => (await this.admin.listAcls(filter)).length === 0)
    return deleted
  }

  /** Creates a topic with one partition and these messages. */
  async addTopic (name: string, values: readonly string[] = [], config: Record<string, string> = {}): Promise<void> {
    await this.admin.createTopic({ name, partitions: 1, config })
    await this.send(name, values)
  }

  async send (topic: string, values: readonly string[]): Promise<void> {
    await Promise.all(values.map(async value => await this.root.producer().send({ topic, value })))
  }

  /** Waits for the first `count` committed messages of a topic. */
  async read (topic: string, count: number, client = this.root): Promise<string[]> {
    const values: string[] = []
    await using reader = client.reader({ topic })
    for await (const { value } of reader) if (values.push(String(value)) === count) break
    return values
  }
}

/** Collects the events of a connection channel until the test ends. */
export function watchConnections (t: Test, what: 'open' | 'close'): ConnectionEvent[] {
  const events: ConnectionEvent[] = []
  const collect = (event: unknown): void => {
    events.push(event as ConnectionEvent)
  }
  subscribe(`ringmq:connection:${what}`, collect)
  t.teardown(() => {
    unsubscribe(`ringmq:connection:${what}`, collect)
  })
  return events
}

type Denial = { readonly code: string, readonly canRetry: boolean, readonly message: string }

/** The error that names a missing right, for `t.rejects` and `t.match`. */
export function denial (
  right: string,
  type: 'topic' | 'group' | 'transactional id' | 'tube',
  name: string
): Denial {
  const code = `${type === 'tube' ? 'TOPIC' : type.toUpperCase().replace(' ', '_')}_AUTHORIZATION_FAILED`
  return { code, canRetry: false, message: `access denied: the client needs ${right} on ${type} "${name}` }
}
