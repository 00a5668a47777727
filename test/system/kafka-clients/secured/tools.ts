/**
 * kafka-configs and kafka-acls manage users, rights and quotas with the client.properties of `ringmq security init`.
 * Each change is checked by its effect on a client. The checks build on each other.
 */
import assert from 'node:assert/strict'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { runKafkaTool } from '../../../support/programs/kafka.ts'
import { RingMQ } from '../../../../src/client/index.ts'
import type { Rig } from '../../stream-processors/rig.ts'

const password = 'first-secret'
const topic = 'shop-orders'
const shop = '--entity-type users --entity-name shop'

export const toolChecks: Readonly<Record<string, (rig: Rig) => Promise<void>>> = {
  'kafka-configs adds a user': addUser,
  'kafka-acls allows, lists, denies and removes': changeRights,
  'kafka-configs sets, lists and removes quotas': changeQuotas,
  'kafka-configs changes a password and removes the user': removeUser
}

async function addUser (rig: Rig): Promise<void> {
  await rig.client.admin().createTopic({ name: topic, partitions: 1 })
  // As with Kafka, a request may name a user only once.
  await run(rig, 'configs', `--alter ${shop} --add-config SCRAM-SHA-256=[iterations=8192,password=${password}]`)
  await run(rig, 'configs', `--alter ${shop} --add-config SCRAM-SHA-512=[password=${password}]`)
  await prints(rig, 'configs', `--describe ${shop}`, /SCRAM-SHA-256=iterations=8192/, /SCRAM-SHA-512=iterations=4096/)
  await sendEndsWith(rig, 'TOPIC_AUTHORIZATION_FAILED')
}

async function changeRights (rig: Rig): Promise<void> {
  const denial = `--deny-principal User:shop --deny-host 127.0.0.1 --operation Write --topic ${topic}`
  await run(rig, 'acls', '--add --allow-principal User:shop --producer --topic shop- --resource-pattern-type prefixed')
  await sendEndsWith(rig, 'an offset')
  await run(rig, 'acls', `--add ${denial}`)
  await sendEndsWith(rig, 'TOPIC_AUTHORIZATION_FAILED')
  await prints(
    rig,
    'acls',
    `--list --topic ${topic} --resource-pattern-type match`,
    /name=shop-, patternType=PREFIXED/,
    /principal=User:shop, host=\*, operation=WRITE, permissionType=ALLOW/,
    /principal=User:shop, host=127.0.0.1, operation=WRITE, permissionType=DENY/
  )
  await run(rig, 'acls', `--remove --force ${denial}`)
  await sendEndsWith(rig, 'an offset')
}

async function changeQuotas (rig: Rig): Promise<void> {
  const anyOfReports = '--entity-type users --entity-default --entity-type clients --entity-name reports'
  await run(rig, 'configs', `--alter ${shop} --add-config producer_byte_rate=1048576,request_percentage=50`)
  await run(rig, 'configs', `--alter ${anyOfReports} --add-config consumer_byte_rate=2048`)
  await run(rig, 'configs', '--alter --entity-type ips --entity-default --add-config connection_creation_rate=1000')
  await prints(rig, 'configs', '--describe --entity-type users', /'shop' are .*producer_byte_rate=1048576/)
  await run(rig, 'configs', `--alter ${shop} --delete-config producer_byte_rate`)
  await rig.eventually(async () => {
    assert.deepEqual(
      new Set(await rig.client.admin().listQuotas()),
      new Set([
        { entity: { user: 'shop' }, values: { request_percentage: 50 } },
        { entity: { user: null, clientId: 'reports' }, values: { consumer_byte_rate: 2048 } },
        { entity: { ip: null }, values: { connection_creation_rate: 1000 } }
      ])
    )
  })
}

async function removeUser (rig: Rig): Promise<void> {
  await run(rig, 'configs', `--alter ${shop} --add-config SCRAM-SHA-256=[password=second-secret]`)
  await sendEndsWith(rig, 'SASL_AUTHENTICATION_FAILED')
  await sendEndsWith(rig, 'an offset', 'second-secret')
  for (const mechanism of ['SCRAM-SHA-256', 'SCRAM-SHA-512']) {
    await run(rig, 'configs', `--alter ${shop} --delete-config ${mechanism}`)
  }
  await sendEndsWith(rig, 'SASL_AUTHENTICATION_FAILED', 'second-secret')
  await rig.eventually(async () => {
    assert.ok(!(await rig.client.admin().listUsers()).some(({ name }) => name === 'shop'))
  })
}

async function run (rig: Rig, tool: 'configs' | 'acls', words: string): Promise<string> {
  const connection = [
    '--bootstrap-server',
    rig.brokers,
    '--command-config',
    rig.security!.folder.paths.clientProperties
  ]
  const options = { heapMegabytes: 256, javaFlags: lightJavaFlags }
  return (await runKafkaTool(tool, [...connection, ...words.split(' ')], options)).stdout
}

/** The tool may ask a broker that has not applied the last change yet. */
async function prints (rig: Rig, tool: 'configs' | 'acls', words: string, ...patterns: RegExp[]): Promise<void> {
  await rig.eventually(async () => {
    const output = await run(rig, tool, words)
    for (const pattern of patterns) assert.match(output, pattern)
  })
}

/** Waits until a new client of the user gets an offset for a message, or an error with this code. */
async function sendEndsWith (rig: Rig, expected: string, secret = password): Promise<void> {
  await rig.eventually(async () => {
    const client = new RingMQ({ brokers: rig.brokers, ...rig.security!.folder.login('shop', secret) })
    const outcome = await client.producer().send({ topic, value: 'order' })
      .then(() => 'an offset', ({ code }: { code: string }) => code)
    await client.close()
    assert.equal(outcome, expected)
  })
}
