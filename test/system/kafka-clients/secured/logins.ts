/** What every client must do on a secured cluster, as ordinary users with the least rights. */
import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import type { Rig } from '../../stream-processors/rig.ts'
import { allow, type Right, type User } from '../../stream-processors/security.ts'
import { sample } from '../checks.ts'
import { type Client, until } from '../client.ts'
import type { Login, Mechanism } from '../login.ts'

/** The errors of the clients that do not acknowledge the error challenge of RFC 7628, and so never get the reason. */
const tokenErrors: Readonly<Partial<Record<string, RegExp>>> = {
  kafkajs: /.*Closed connection.*/,
  platformatic: /.*Connection closed.*/,
  'franz-go': /.*unexpected data in oauth response.*/,
  aiokafka: /.*Unable to bootstrap.*/
}

const samples = ['one', 'two', 'three'].map(value => sample('k', value))

/** The checks of one client with one mechanism. Those that expect an error return its text. */
export class Logins {
  readonly #rig: Rig
  readonly #client: Client
  readonly #mechanism: Mechanism

  constructor (rig: Rig, client: Client, mechanism: Mechanism) {
    this.#rig = rig
    this.#client = client
    this.#mechanism = mechanism
  }

  /** One user may only write to a topic, with idempotence. Another may only read it, in one group. */
  async roundTrip (): Promise<void> {
    const rig = this.#rig
    const [topic, group] = [await this.#addTopic('topic'), this.#name('group')]
    const writer = await this.#addUser('writer', allow('Topic', topic, 'Write'))
    const reader = await this.#addUser('reader', [...allow('Topic', topic, 'Read'), ...allow('Group', group, 'Read')])
    await this.#produce(topic, writer.login)
    // The first group of a cluster waits for its coordinator, and on a slow machine some clients give up before that.
    await rig.eventually(async () => await rig.client.admin().getGroupInfo(group))
    const member = await this.#client.join!({ broker: rig.brokers, topic, login: reader.login }, group)
    await until('the member reads all', [member], () => member.received.size === samples.length)
      .finally(async () => await member.close())
    await rig.eventually(async () => {
      const { offsets } = (await rig.client.admin().getGroupInfo(group))!
      assert.deepEqual(offsets, [{ topic, partition: 0, offset: samples.length }])
    })
    for (const user of [writer, reader]) await this.#isAudited(user, 'accepted')
  }

  /** The client reports a wrong password, or a token for another audience, as a failed login. */
  async wrongSecret (): Promise<string> {
    const topic = await this.#addTopic('guarded')
    const { login } = await this.#addUser('mistaken', allow('Topic', topic, 'Write'))
    const wrong = login.mechanism === 'OAUTHBEARER' ? await this.#foreignToken() : { password: 'wrong' }
    const ownError = login.mechanism === 'OAUTHBEARER' ? tokenErrors[this.#client.name] : undefined
    return await this.#fails(
      topic,
      { ...login, ...wrong },
      ownError ?? /.*(credentials are invalid|invalid credentials|invalid_token|SASL Authentication failed).*/i
    )
  }

  /** The client reports that a user who may only read a topic must not write to it. */
  async denial (): Promise<string> {
    const topic = await this.#addTopic('closed')
    // With a right to write somewhere, the user gets a producer id, and the Produce request itself is denied.
    const rights = [...allow('Topic', topic, 'Read'), ...allow('Topic', 'elsewhere', 'Write')]
    const user = await this.#addUser('denied', rights)
    const error = await this.#fails(topic, user.login, /.*(not authorized|topic.?authorization.?failed).*/i)
    await this.#isAudited(user, 'denied')
    return error
  }

  /** Returns the line of the client's error that matches. */
  async #fails (topic: string, login: Login, expected: RegExp): Promise<string> {
    const failure = await this.#produce(topic, login).then(() => 'no error', (error: unknown) => error)
    const text = inspect(failure, { depth: 10 })
    assert.match(text, expected)
    assert.equal((await this.#rig.client.admin().getTopicInfo(topic)).partitions[0]!.end, 0)
    return expected.exec(text)![0].trim()
  }

  async #produce (topic: string, login: Login): Promise<void> {
    await this.#client.produce({ broker: this.#rig.brokers, topic, login }, samples, { idempotent: true })
  }

  async #foreignToken (): Promise<object> {
    const { issuer } = this.#rig.security!
    const name = this.#name('mistaken')
    const token = await issuer.token(name, { aud: 'another-service' })
    return { token, ...issuer.register(name, token) }
  }

  /** Proves that the brokers took the client for this user, and that it logged in with the intended mechanism. */
  async #isAudited ({ principal }: User, outcome: 'accepted' | 'denied'): Promise<void> {
    await this.#rig.eventually(async () => {
      const events = (await this.#rig.security!.auditEvents()).filter(event => event.principal === principal)
      assert.ok(events.some(event => event.outcome === outcome), `the audit log lacks "${outcome}" for ${principal}`)
      const logins = events.filter(event => event.outcome === 'accepted')
      assert.deepEqual([...new Set(logins.map(({ mechanism }) => mechanism))], [this.#mechanism])
    })
  }

  async #addTopic (purpose: string): Promise<string> {
    const name = this.#name(purpose)
    await this.#rig.client.admin().createTopic({ name, partitions: 1 })
    return name
  }

  async #addUser (purpose: string, rights: readonly Right[]): Promise<User> {
    return await this.#rig.security!.addUser(this.#rig, this.#name(purpose), this.#mechanism, rights)
  }

  #name (purpose: string): string {
    return `${this.#client.name}-${this.#mechanism}-${purpose}`.replaceAll(' ', '-').toLowerCase()
  }
}
