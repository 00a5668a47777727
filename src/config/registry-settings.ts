/** The settings that name a schema registry, for a broker's console and for the CLI's profiles. */
import { orEmpty, path, serviceUrls, setting, text, type Values } from './setting.ts'

const file = path('a file, or empty')

export const registrySettings = {
  schemaRegistryUrl: setting(
    'schema_registry.url',
    '',
    orEmpty(serviceUrls),
    'Addresses of a Confluent-compatible schema registry. The console uses it to read and write Avro and Protobuf'
  ),
  schemaRegistryUser: setting('schema_registry.user', '', text('a name, or empty'), 'User or API key at the registry'),
  schemaRegistryPasswordFile: setting(
    'schema_registry.password_file',
    '',
    file,
    'File with the password of `schema_registry.user`'
  ),
  schemaRegistryTokenFile: setting('schema_registry.token_file', '', file, 'File with a bearer token for the registry'),
  schemaRegistryCaFile: setting(
    'schema_registry.ca_file',
    '',
    file,
    'CA certificates (PEM) of the registry; empty: those that Node.js trusts'
  ),
  schemaRegistryCertFile: setting('schema_registry.cert_file', '', file, 'Client certificate (PEM) for the registry'),
  schemaRegistryKeyFile: setting(
    'schema_registry.key_file',
    '',
    file,
    'Private key (PEM) of `schema_registry.cert_file`'
  )
} as const

type RegistryConfig = Values<typeof registrySettings>

/** A registry's address and login. An empty text means that the setting is not given. */
export interface RegistryAccess {
  /** The addresses of its instances, with commas between them. */
  readonly url: string
  readonly user?: string | undefined
  /** Kafka's client.properties hold the password or the token itself. */
  readonly password?: string | undefined
  readonly token?: string
  readonly passwordFile?: string
  readonly tokenFile?: string
  readonly caFile?: string | undefined
  readonly certFile?: string
  readonly keyFile?: string
  /** Certificates and a key as PEM, in place of their files. */
  readonly tls?: Partial<Record<'ca' | 'cert' | 'key', string>> & { readonly checksHost: boolean }
  readonly headers?: Readonly<Record<string, string>>
}

export const instancesOf = (url: string): string[] => url.split(',').map(one => one.trim().replace(/\/+$/, ''))

export const registryAccessOf = (config: RegistryConfig): RegistryAccess | undefined =>
  config.schemaRegistryUrl === '' ? undefined : {
    url: config.schemaRegistryUrl,
    user: config.schemaRegistryUser,
    passwordFile: config.schemaRegistryPasswordFile,
    tokenFile: config.schemaRegistryTokenFile,
    caFile: config.schemaRegistryCaFile,
    certFile: config.schemaRegistryCertFile,
    keyFile: config.schemaRegistryKeyFile
  }

export function registryProblems (config: RegistryConfig): string[] {
  const { url = '', user, passwordFile, tokenFile, caFile, certFile, keyFile } = registryAccessOf(config) ?? {}
  return [
    !user !== !passwordFile && 'schema_registry.user and schema_registry.password_file need each other',
    !certFile !== !keyFile && 'schema_registry.cert_file and schema_registry.key_file need each other',
    !!user && !!tokenFile && 'schema_registry.user and schema_registry.token_file exclude each other',
    !!(caFile || certFile) && /(^|,)http:/i.test(url) && 'schema_registry.url needs https://, as certificates are set'
  ].filter(problem => problem !== false)
}
