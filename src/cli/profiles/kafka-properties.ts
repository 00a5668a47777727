/**
 * Reads Kafka's client.properties as a profile, with the keys of the Java client or of librdkafka. A note names the
 * keys that have no effect. As in Kafka, paths are relative to the working folder.
 */
import { brokers, checkValues, ConfigError, setting } from '../../config/setting.ts'
import { saslMechanisms } from '../../security/sasl/mechanisms.ts'
import { readText } from '../secret-files.ts'
import type { Profile } from './profile.ts'
import { PropertiesFile } from './properties-file.ts'
import { registryOf } from './registry-properties.ts'

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

/** Tells Kafka's properties from a YAML profile, whatever the file is called. */
export const holdsProperties = (text: string): boolean =>
  /^[ \t]*(bootstrap\.servers|security\.protocol|[\w.]+ *=)/m.test(text) && !text.includes('broker_addrs')

/** @throws ConfigError  its message never quotes a secret */
export function readKafkaProperties (path: string, text = readText(path, "Kafka's properties")): Profile {
  const file = new PropertiesFile(path, text)
  const protocol = protocolOf(file)
  const profile = {
    label: path,
    brokers: brokersOf(file),
    isBound: false,
    caKey: 'ssl.truststore.location',
    tls: protocol.endsWith('SSL') ? file.tls() : undefined,
    sasl: protocol.startsWith('SASL') ? saslOf(file, protocol) : undefined,
    registry: registryOf(file)
  }
  file.noteIgnored()
  return profile
}

function protocolOf (file: PropertiesFile): string {
  const protocol = file.get('security.protocol')?.toUpperCase()
  const hasLogin = (file.peek('sasl.jaas.config') ?? file.peek('sasl.username')) !== undefined
  // This is only a warning, because the file works if the broker needs no login.
  if (hasLogin && (protocol === 'SSL' || protocol === 'PLAINTEXT')) {
    file.note(`the sasl keys are ignored; to log in, set security.protocol=SASL_${protocol}`)
  }
  if (protocol !== undefined) {
    return protocols.includes(protocol)
      ? protocol
      : file.reject(`security.protocol must be one of ${protocols.join(', ')}, without quotes`)
  }
  // With ssl.* or sasl.* keys but no security.protocol, Kafka would use plaintext, which is surely a mistake.
  const key = file.keys().find(key => /^(?:ssl|sasl)\./.test(key))
  if (key !== undefined) file.reject(`${key} has no effect without security.protocol; add SASL_SSL or SSL`)
  if ((file.peek('bootstrap.servers') ?? file.peek('metadata.broker.list')) === undefined) {
    file.reject('it has neither security.protocol nor bootstrap.servers')
  }
  return 'PLAINTEXT'
}

function brokersOf (file: PropertiesFile): readonly string[] {
  const value = (file.get('bootstrap.servers') ?? file.get('metadata.broker.list'))
    ?.replaceAll(/(?<=^|[\s,])\w+:\/\/(?![^]*[@?#])/g, '')
  if (value === undefined) return []
  const problems: string[] = []
  const settings = { list: setting('bootstrap.servers', '', brokers, 'Bootstrap brokers') }
  const { list } = checkValues(settings, new Map([['list', { value, from: file.path }]]), problems)
  if (problems.length > 0) throw new ConfigError(problems)
  return list
}

function saslOf (file: PropertiesFile, protocol: string): Profile['sasl'] {
  const named = (file.get('sasl.mechanism') ?? file.get('sasl.mechanisms'))?.toUpperCase()
  const mechanism = saslMechanisms.find(name => name === named) ??
    file.reject(`sasl.mechanism must be one of ${saslMechanisms.join(', ')}`)
  const allowPlaintext = protocol === 'SASL_PLAINTEXT'
  if (mechanism === 'OAUTHBEARER') {
    const path = file.tokenFile()
    return { mechanism, username: undefined, secret: path === undefined ? undefined : { file: path }, allowPlaintext }
  }
  const { user, password } = file.saslLogin()
  return { mechanism, username: user, secret: password === undefined ? undefined : { text: password }, allowPlaintext }
}
