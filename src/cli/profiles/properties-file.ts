/** The keys of a client.properties. It remembers which ones were read, so that a note can name all the others. */
import { fileURLToPath } from 'node:url'
import { expandHome } from '../../config/home-path.ts'
import { ConfigError } from '../../config/setting.ts'
import { printNote } from '../terminal/output.ts'
import { parseJaasOptions, parseProperties, type Property } from './java-properties.ts'
import type { Source, TlsSources } from './tls-credentials.ts'

/** The flags that take the place of some keys. */
const flags = new Map([
  ['acks', 'produce --acks'],
  ['compression.type', 'produce --compression'],
  ['group.id', 'consume --group'],
  ['auto.offset.reset', 'consume --from'],
  ['isolation.level', 'consume --isolation'],
  ['client.rack', 'consume --client-rack'],
  ['request.timeout.ms', '--timeout']
])
/** Anything else may be a part of a secret that has slipped onto a line of its own. */
const keyPattern = /^(?:[a-z]+(?:\.[a-z][a-z\d_-]*)+|acks|retries|debug|partitioner)$/

export class PropertiesFile {
  readonly path: string
  readonly #all: readonly Property[]
  readonly #values: ReadonlyMap<string, string>
  readonly #read = new Set<string>()

  constructor (path: string, text: string) {
    this.path = path
    this.#all = parseProperties(text)
    this.#values = new Map(this.#all.map(({ key, value }) => [key, value]))
  }

  /** Returns a value without counting its key as used. */
  peek (key: string): string | undefined {
    return this.#values.get(key)
  }

  keys (): string[] {
    return [...this.#values.keys()]
  }

  /** Returns a value as it is written. */
  raw (key: string): string | undefined {
    this.#read.add(key)
    return this.#values.get(key)
  }

  /** Returns a value unless it is empty. @throws ConfigError */
  get (key: string): string | undefined {
    if (this.#values.has('config.providers') && /\$\{\w+:/.test(this.peek(key) ?? '')) {
      this.reject(`${key} uses a config provider, which only Kafka's tools support; write the value itself`)
    }
    return this.raw(key) || undefined
  }

  /** Returns what `read` returns. If it rejects the file, that is only a note, and its keys count as ignored. */
  optional<Result> (read: () => Result): Result | undefined {
    const before = new Set(this.#read)
    try {
      return read()
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      for (const key of this.#read.difference(before)) this.#read.delete(key)
      printNote(`ringmq: ${error.message}`)
      return undefined
    }
  }

  /** Reads the ssl keys of Java or librdkafka. The registry has the same keys as the brokers, with a prefix. */
  tls (prefix = ''): TlsSources {
    const get = (key: string): string | undefined => this.get(`${prefix}ssl.${key}`)
    const source = (make: (value: string) => Source) => (key: string): Source | undefined => {
      const value = get(key)
      return value === undefined ? undefined : make(value)
    }
    const [text, file] = [source(text => ({ text })), source(path => ({ file: expandHome(path) }))]
    // Java accepts PKCS #12 under its default type JKS, so a store's content tells these two apart.
    const [trustsPem, hasPem] = ['truststore', 'keystore'].map(store => get(`${store}.type`)?.toUpperCase() === 'PEM')
    const ca = text('truststore.certificates') ?? text('ca.pem') ?? file('ca.location')
    const trusted = ca === undefined ? file('truststore.location') : undefined
    const keystore = hasPem ? undefined : file('keystore.location')
    return {
      ca: ca ?? trusted,
      truststore: trusted === undefined || trustsPem ? undefined : { password: get('truststore.password') },
      ...keystore === undefined
        ? {
          cert: text('keystore.certificate.chain') ?? file('certificate.location') ?? file('keystore.location') ??
            text('certificate.pem'),
          key: text('keystore.key') ?? file('key.location') ?? file('keystore.location') ?? text('key.pem'),
          passphrase: text('key.password')
        }
        : { keystore, passphrase: text('keystore.password'), entryPassword: get('key.password') },
      checksHost: !['', 'none'].includes(this.raw(`${prefix}ssl.endpoint.identification.algorithm`) ?? 'https')
    }
  }

  saslLogin (): { user: string, password: string | undefined } {
    const isFirstUse = !this.#read.has('sasl.jaas.config')
    const entry = this.get('sasl.jaas.config')
    const options = entry === undefined ? undefined : parseJaasOptions(entry) ??
      this.reject('sasl.jaas.config must have the form: MODULE required username="NAME" password="TEXT";')
    const user = options?.get('username') ?? this.get('sasl.username') ??
      this.reject('sasl.jaas.config names no username; if it has several lines, all but the last must end with \\')
    if (isFirstUse && options?.keys().some(name => name !== 'username' && name !== 'password')) {
      this.note('the options of sasl.jaas.config other than username and password are ignored')
    }
    return { user, password: options?.get('password') ?? this.get('sasl.password') }
  }

  /** Returns an OAuth token's file if the endpoint is a `file:` URL. The CLI never calls an identity provider. */
  tokenFile (key = 'sasl.oauthbearer.token.endpoint.url'): string | undefined {
    const url = this.get(key)
    if (url?.startsWith('file:') !== true) {
      this.#read.delete(key)
      return undefined
    }
    try {
      return fileURLToPath(url)
    } catch {
      return this.reject('the URL of the token is not valid')
    }
  }

  /** Names the keys that nothing has read, and those that a later line replaces. It never prints a value. */
  noteIgnored (): void {
    const ignored = this.#all.flatMap(({ key, value, line, isAssigned }) => {
      if (this.#read.has(key)) return value === this.peek(key) ? [] : `${key} on line ${line} (it is set again)`
      if (flags.has(key)) return `${key} (use ${flags.get(key)})`
      return isAssigned && keyPattern.test(key) ? key : `the key on line ${line}`
    })
    if (ignored.length > 0) this.note(`these keys are ignored: ${[...new Set(ignored)].join(', ')}`)
  }

  note (text: string): void {
    printNote(`ringmq: ${this.path}: ${text}`)
  }

  reject (problem: string): never {
    throw new ConfigError([`${this.path}: ${problem}`])
  }
}
