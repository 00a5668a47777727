/**
 * Reads how Confluent's clients reach the schema registry. Most commands use no registry, so a key that cannot be
 * followed gives only a note, and no file is opened yet.
 */
import { unescape } from 'node:querystring'
import type { RegistryAccess } from '../../config/registry-settings.ts'
import type { RegistryProfile } from './profile.ts'
import type { PropertiesFile } from './properties-file.ts'

export const registryPrefix = 'schema.registry.'

type Login = Pick<RegistryAccess, 'user' | 'password' | 'token' | 'tokenFile'>

const userInfoPattern = /(?<=https?:\/\/)([^\s/?#,]*)@/gi
/** Confluent Cloud needs these headers beside a token. */
const headerKeys = {
  'target-sr-cluster': 'bearer.auth.logical.cluster',
  'confluent-identity-pool-id': 'bearer.auth.identity.pool.id'
}

export function registryOf (file: PropertiesFile): RegistryProfile | undefined {
  const written = file.raw(`${registryPrefix}url`)
  if (!written) return undefined
  const url = written.replace(userInfoPattern, '')
  // The address will be refused, and only a password that is still whole can be masked in that error.
  if (url.includes('@')) return { url: written }
  const userInfos = Array.from(written.matchAll(userInfoPattern), ([, info]) => unescape(info!))
  const login = file.optional(() => bearerLogin(file)) ?? file.optional(() => basicLogin(file, userInfos[0]))
  if (userInfos.some(info => info !== `${login?.user}:${login?.password}`)) {
    file.note(`a login in ${registryPrefix}url is ignored; all instances get the same login`)
  }
  const headers = Object.entries(headerKeys).map(([name, key]) => [name, file.optional(() => get(file, key))])
  return {
    url,
    ...login,
    headers: Object.fromEntries(headers.filter(([, value]) => value !== undefined)),
    .../https:/i.test(url) && file.optional(() => tlsOf(file))
  }
}

/** librdkafka's file of CAs is a profile's `ca_file`: the registry is not asked while it cannot be read. */
function tlsOf (file: PropertiesFile): Pick<RegistryProfile, 'caFile' | 'tlsSources'> {
  const tlsSources = file.tls(registryPrefix)
  const { ca } = tlsSources
  const isCaFile = ca !== undefined && 'file' in ca && !!file.peek(`${registryPrefix}ssl.ca.location`)
  return { tlsSources, caFile: isCaFile ? ca.file : undefined }
}

/** Java takes the keys of the login with or without the prefix. */
const spelled = (file: PropertiesFile, key: string): string =>
  file.peek(registryPrefix + key) ? registryPrefix + key : key

const get = (file: PropertiesFile, key: string): string | undefined => file.get(spelled(file, key))

function basicLogin (file: PropertiesFile, inUrl: string | undefined): Login | undefined {
  const sourceKey = spelled(file, 'basic.auth.credentials.source')
  const isSource = (name: string): boolean => file.peek(sourceKey)?.toUpperCase() === name
  if (['USER_INFO', 'URL', 'SASL_INHERIT'].some(isSource)) file.get(sourceKey)
  if (isSource('SASL_INHERIT')) return file.saslLogin()
  const info = (isSource('URL') ? inUrl : undefined) ?? get(file, 'basic.auth.user.info') ?? inUrl
  if (info === undefined) return undefined
  const [, user, password] = /^(.+?):(.*)$/.exec(info) ?? file.reject("the registry's login must be USER:PASSWORD")
  return { user, password }
}

function bearerLogin (file: PropertiesFile): Login | undefined {
  const source = get(file, 'bearer.auth.credentials.source')?.toUpperCase()
  const hasBasic = ['credentials.source', 'user.info'].some(key => file.peek(spelled(file, `basic.auth.${key}`)))
  if (source === 'STATIC_TOKEN' || (source === undefined && !hasBasic)) {
    const token = get(file, 'bearer.auth.token')
    if (token !== undefined) return { token }
  }
  if (source === undefined) return undefined
  const inherits = source === 'SASL_OAUTHBEARER_INHERIT'
  const tokenFile = file.tokenFile(spelled(file, 'bearer.auth.issuer.endpoint.url')) ??
    (inherits ? file.tokenFile() : undefined)
  if (tokenFile !== undefined) return { tokenFile }
  if (inherits && process.env.RINGMQ_TOKEN) return { token: process.env.RINGMQ_TOKEN }
  return file.reject('the CLI fetches no token for the registry; it reads RINGMQ_SCHEMA_REGISTRY_TOKEN_FILE')
}
