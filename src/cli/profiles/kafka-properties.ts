/**
 * Reads Kafka's client.properties as a profile, with the keys of the Java client or of librdkafka. Keys that concern
 * neither addresses nor security are ignored. As in Kafka, paths are relative to the working folder.
 */
import { fileURLToPath } from 'node:url'
import { expandHome } from '../../config/home-path.ts'
import { brokers, checkValues, ConfigError, setting } from '../../config/setting.ts'
import { saslMechanisms } from '../../sasl/mechanisms.ts'
import { readText } from '../secret-files.ts'
import { printNote } from '../terminal/output.ts'
import { parseJaasOptions, parseProperties } from './java-properties.ts'
import type { Profile } from './profile.ts'
import type { Source } from './tls-credentials.ts'

const protocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

/** Tells Kafka's properties from a YAML profile, whatever the file is called. */
export const holdsProperties = (text: string): boolean =>
  /^[ \t]*(bootstrap\.servers|security\.protocol|[\w.]+ *=)/m.test(text) && !text.includes('broker_addrs')

/** @throws ConfigError  its message never quotes a secret */
export function readKafkaProperties (
  path: string,
  text = readText(path, "Kafka's properties", { mayBeLatin1: true })
): Profile {
  const file = new PropertiesFile(path, text)
  const protocol = file.protocol()
  return {
    label: path,
    brokers: file.brokers(),
    isBound: false,
    caKey: 'ssl.truststore.location',
    registry: file.registry(),
    tls: protocol.endsWith('SSL') ? file.tls() : undefined,
    sasl: protocol.startsWith('SASL') ? file.sasl(protocol) : undefined
  }
}

class PropertiesFile {
  readonly #path: string
  readonly #values: ReadonlyMap<string, string>

  constructor (path: string, text: string) {
    this.#path = path
    this.#values = parseProperties(text)
  }

  protocol (): string {
    const protocol = this.#get('security.protocol')?.toUpperCase()
    const hasLogin = this.#values.has('sasl.jaas.config') || this.#values.has('sasl.username')
    // This is only a warning, because the file works if the broker needs no login.
    if (hasLogin && (protocol === 'SSL' || protocol === 'PLAINTEXT')) {
      printNote(`ringmq: ${this.#path}: the sasl keys are ignored; to log in, set security.protocol=SASL_${protocol}`)
    }
    if (protocol !== undefined) {
      return protocols.includes(protocol)
        ? protocol
        : this.#reject(`security.protocol must be one of ${protocols.join(', ')}, without quotes`)
    }
    // With ssl.* or sasl.* keys but no security.protocol, Kafka would use plaintext, which is surely a mistake.
    const key = this.#values.keys().find(key => /^(?:ssl|sasl)\./.test(key))
    if (key !== undefined) this.#reject(`${key} has no effect without security.protocol; add SASL_SSL or SSL`)
    if (!this.#values.has('bootstrap.servers')) this.#reject('it has neither security.protocol nor bootstrap.servers')
    return 'PLAINTEXT'
  }

  brokers (): readonly string[] {
    const value = this.#get('bootstrap.servers')?.replaceAll(/(?<=^|[\s,])\w+:\/\/(?![^]*[@?#])/g, '')
    if (value === undefined) return []
    const problems: string[] = []
    const settings = { list: setting('bootstrap.servers', '', brokers, 'Bootstrap brokers') }
    const { list } = checkValues(settings, new Map([['list', { value, from: this.#path }]]), problems)
    if (problems.length > 0) throw new ConfigError(problems)
    return list
  }

  /** Nothing is validated here, because most commands use no registry. */
  registry (): Profile['registry'] {
    const get = (key: string): string | undefined => this.#values.get(`schema.registry.${key}`)
    const url = get('url')?.split(',')[0]!.trim()
    const login = get('basic.auth.user.info') ?? this.#values.get('basic.auth.user.info') ?? ''
    const [, user, password] = /^(.*?):(.*)$/.exec(login) ?? []
    return url ? { url, user, password, caFile: get('ssl.ca.location') } : undefined
  }

  tls (): Profile['tls'] {
    const ca = this.#text('ssl.truststore.certificates') ?? this.#text('ssl.ca.pem') ?? this.#file('ssl.ca.location')
    // A store of any type but PEM is read as PKCS #12, because Java accepts such files under its default type JKS.
    const isPem = (store: string): boolean => this.#get(`ssl.${store}.type`)?.toUpperCase() === 'PEM'
    const store = this.#file('ssl.keystore.location')
    const [pem, keystore] = isPem('keystore') ? [store, undefined] : [undefined, store]
    return {
      ca: ca ?? this.#file('ssl.truststore.location'),
      truststore: ca !== undefined || isPem('truststore')
        ? undefined
        : { password: this.#get('ssl.truststore.password') },
      cert: this.#text('ssl.keystore.certificate.chain') ?? this.#file('ssl.certificate.location') ?? pem,
      key: this.#text('ssl.keystore.key') ?? this.#file('ssl.key.location') ?? pem,
      keystore,
      passphrase: this.#text(keystore === undefined ? 'ssl.key.password' : 'ssl.keystore.password'),
      checksHost: !['', 'none'].includes(this.#values.get('ssl.endpoint.identification.algorithm') ?? 'https')
    }
  }

  sasl (protocol: string): Profile['sasl'] {
    const named = (this.#get('sasl.mechanism') ?? this.#get('sasl.mechanisms'))?.toUpperCase()
    const mechanism = saslMechanisms.find(name => name === named) ??
      this.#reject(`sasl.mechanism must be one of ${saslMechanisms.join(', ')}`)
    const allowPlaintext = protocol === 'SASL_PLAINTEXT'
    if (mechanism === 'OAUTHBEARER') return { mechanism, username: undefined, secret: this.#token(), allowPlaintext }
    const entry = this.#get('sasl.jaas.config')
    const options = entry === undefined ? undefined : parseJaasOptions(entry) ??
      this.#reject('sasl.jaas.config must have the form: MODULE required username="NAME" password="TEXT";')
    const username = options?.get('username') ?? this.#get('sasl.username') ??
      this.#reject('sasl.jaas.config names no username; if it has several lines, all but the last must end with \\')
    const password = options?.get('password') ?? this.#get('sasl.password')
    return { mechanism, username, secret: password === undefined ? undefined : { text: password }, allowPlaintext }
  }

  /** Returns the OAuth token's file if the endpoint is a `file:` URL. The CLI never calls an identity provider. */
  #token (): Source | undefined {
    const url = this.#get('sasl.oauthbearer.token.endpoint.url')
    if (url?.startsWith('file:') !== true) return undefined
    return URL.canParse(url) ? { file: fileURLToPath(url) } : this.#reject('the URL of the token is not valid')
  }

  #text (key: string): Source | undefined {
    const text = this.#get(key)
    return text === undefined ? undefined : { text }
  }

  #file (key: string): Source | undefined {
    const path = this.#get(key)
    return path === undefined ? undefined : { file: expandHome(path) }
  }

  #get (key: string): string | undefined {
    const value = this.#values.get(key) || undefined
    if (this.#values.has('config.providers') && /\$\{\w+:/.test(value ?? '')) {
      this.#reject(`${key} uses a config provider, which only Kafka's tools support; write the value itself`)
    }
    return value
  }

  #reject (problem: string): never {
    throw new ConfigError([`${this.#path}: ${problem}`])
  }
}
