/** Apache Kafka with TLS, logins and its StandardAuthorizer, which takes its certificates from a security folder. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RingMQ } from '../../../src/client/index.ts'
import { freePort } from '../ports.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { until } from '../until.ts'
import { type KafkaNode, type KafkaOptions, startKafka } from './kafka.ts'

export interface SecuredKafka extends KafkaNode {
  /**
   * The port for SCRAM, PLAIN and OAUTHBEARER over TLS. Tokens are unsigned, as Kafka allows for tests. The folder's
   * administrator is a super user.
   */
  readonly port: number
  /** The port for TLS with a client certificate. */
  readonly certificatePort: number
  /** The port that the node uses to talk to itself. It needs no login, and its clients are super users. */
  readonly plainPort: number
}

export interface SecuredKafkaOptions extends KafkaOptions {
  /** Passwords by user name, for PLAIN and both SCRAM mechanisms. Kafka cannot add users for PLAIN while it runs. */
  readonly users?: Readonly<Record<string, string>>
}

/** Writes a key store into `dataDir`, and returns the settings that give a node the folder's certificates. */
export function certificateSettings (dataDir: string, { paths }: SecurityFolder): string[] {
  mkdirSync(dataDir, { recursive: true })
  const keyStore = join(dataDir, 'key-store.pem')
  writeFileSync(keyStore, [paths.brokerKey, paths.brokerCert].map(path => readFileSync(path)).join('\n'))
  return [
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${keyStore}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${paths.ca}`
  ]
}

/** Starts one KRaft node on the loopback, and resolves when all users can log in. */
export async function startSecuredKafka (
  dataDir: string,
  folder: SecurityFolder,
  { users = {}, settings = [], ...options }: SecuredKafkaOptions = {}
): Promise<SecuredKafka> {
  const passwords = Object.entries({ ...users, admin: folder.adminPassword })
  const [port, certificatePort] = [await freePort(), await freePort()]
  const login = (mechanism: string, module: string, fields = ''): string =>
    `listener.name.login.${mechanism}.sasl.jaas.config=org.apache.kafka.common.security.${module} required ${fields};`
  const { server, port: plainPort } = await startKafka(dataDir, {
    ...options,
    listeners: [
      { name: 'LOGIN', protocol: 'SASL_SSL', port },
      { name: 'CERTIFICATE', protocol: 'SSL', port: certificatePort }
    ],
    settings: [
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:ANONYMOUS;User:admin',
      ...certificateSettings(dataDir, folder),
      'listener.name.certificate.ssl.client.auth=required',
      'sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN,OAUTHBEARER',
      login('scram-sha-256', 'scram.ScramLoginModule'),
      login('scram-sha-512', 'scram.ScramLoginModule'),
      login('plain', 'plain.PlainLoginModule', passwords.map(([name, text]) => `user_${name}="${text}"`).join(' ')),
      login('oauthbearer', 'oauthbearer.OAuthBearerLoginModule', 'unsecuredLoginStringClaim_sub="admin"'),
      ...settings
    ]
  })
  try {
    await using client = new RingMQ({ brokers: `127.0.0.1:${plainPort}`, timeout: '2m' })
    for (const [name, password] of passwords) await client.admin().setUser(name, { password, disconnect: false })
    // The node applies the new credentials a moment after its controller has confirmed them.
    const isApplied = async (): Promise<boolean> =>
      (await client.admin().listUsers()).filter(({ credentials }) => credentials.length === 2).length >=
      passwords.length
    await until(isApplied)
  } catch (error) {
    await server.stop()
    throw error
  }
  return { server, port, certificatePort, plainPort }
}
