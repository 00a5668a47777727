/** Users, ACLs, quotas and silences, which the metadata log holds: how the release stored them, and how they go on. */
import { type Acl, RingMQ } from '../../../src/index.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'

const password = 'the second password'

export async function storeAccess (clients: Clients, prefix: Prefix): Promise<void> {
  const [admin, user] = [clients.sdk.admin(), `${prefix}-anna`]
  await createTopic(clients, `${prefix}-inbox`)
  await admin.setUser(user, { password: 'the first password' })
  await admin.setUser(user, { password, mechanisms: ['SCRAM-SHA-256', 'SCRAM-SHA-512'], disconnect: false })
  await admin.setUser(`${prefix}-deleted`, { password })
  await admin.deleteUser(`${prefix}-deleted`)

  const writes: Acl = { principal: `User:${user}`, operation: 'Write', resourceType: 'Topic', resourceName: prefix }
  await admin.createAcls([
    { ...writes, patternType: 'prefixed' },
    { ...writes, resourceName: `${prefix}-orders`, permission: 'deny', host: '127.0.0.1' },
    { ...writes, patternType: 'prefixed', operation: 'Delete' }
  ])
  await admin.deleteAcls({ principal: writes.principal, operation: 'Delete' })
  await admin.setQuotas({ user }, { producer_byte_rate: 1_000_000, 'ringmq.connections': 50 })
  await admin.createSilence({ durationMs: 86_400_000, rule: 'JobsWaiting', subject: `${prefix}-mail`, comment: 'known' })
}

export async function readAccess ({ sdk }: Clients): Promise<Record<string, string[]>> {
  const admin = sdk.admin()
  const lines = <T>(rows: readonly T[], ...fields: Array<keyof T>): string[] =>
    rows.map(row => fields.map(field => row[field]).join(' ')).sort()
  const users = (await admin.listUsers()).flatMap(({ name, credentials }) => credentials.map(one => ({ name, ...one })))
  const quotas = (await admin.listQuotas()).map(({ entity, values }) => ({ ...entity, all: Object.entries(values).sort() }))
  const [acls, { silences }] = [await admin.listAcls(), await admin.listAlerts()]
  return {
    users: lines(users, 'name', 'mechanism', 'iterations'),
    acls: lines(acls, 'principal', 'host', 'permission', 'operation', 'resourceType', 'patternType', 'resourceName'),
    quotas: lines(quotas, 'user', 'all'),
    silences: lines(silences, 'id', 'rule', 'subject', 'comment', 'author', 'startsAtMs', 'endsAtMs')
  }
}

export const accessAtOnce: Checks<unknown> = {
  async 'a user keeps its password and its rights' (t, { options, prefix }) {
    const topic = `${prefix}-inbox`
    for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const) {
      await using anna = new RingMQ({ ...options, sasl: { mechanism, username: `${prefix}-anna`, password } })
      const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
      t.hasStrict(await anna.producer().send({ topic, value: mechanism }), { topic })
      await t.rejects(anna.producer().send({ topic: `${prefix}-orders`, value: mechanism }), denied)
      await t.rejects(anna.admin().deleteTopic(topic), denied)
    }
    const sasl = { mechanism: 'SCRAM-SHA-256', username: `${prefix}-deleted`, password } as const
    await using deleted = new RingMQ({ ...options, sasl })
    await t.rejects(deleted.admin().listTopics(), { code: 'SASL_AUTHENTICATION_FAILED' })
  }
}
