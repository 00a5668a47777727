/** The SDK's types for quotas, and their conversion to and from the form in Kafka's protocol. */
import { parseSize } from '../../base/text/units.ts'
import { wildcard } from '../../protocol/domain/acl.ts'
import { requireKnownOptions, requireObject } from '../arguments.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { isUserPattern, parseHost, parseUser } from './rule-names.ts'

/**
 * The clients that a quota applies to: a user, a client id, both together, or an IP address. `*` or null selects the
 * default for all that have no quota of their own.
 */
export interface QuotaEntity {
  readonly user?: string | null | undefined
  readonly clientId?: string | null | undefined
  readonly ip?: string | null | undefined
}

/** The name of a quota. Each broker enforces a quota on its own, not across the cluster. */
export type QuotaName =
  'producer_byte_rate' |
  'consumer_byte_rate' |
  'request_percentage' |
  'controller_mutation_rate' |
  'connection_creation_rate' |
  'ringmq.connections' |
  (string & {})

/** The limits of a user, client id or IP address, returned by `admin.listQuotas`. */
export interface Quota {
  readonly entity: QuotaEntity
  readonly values: Readonly<Partial<Record<QuotaName, number>>>
}

/** New limits by name. Null removes a limit. */
export type QuotaChanges = Readonly<Partial<Record<QuotaName, number | null>>>

type WireEntity = ReadonlyArray<{ readonly entityType: string, readonly entityName: string | null }>

const entityTypes = { user: 'user', clientId: 'client-id', ip: 'ip' } as const
const fields = Object.keys(entityTypes) as Array<keyof QuotaEntity>

/** @throws RingMQError  INVALID_ARGUMENT */
export function encodeEntity (entity: QuotaEntity): WireEntity {
  requireObject('entity', entity, "{ user: 'shop' }")
  requireKnownOptions(entity, fields)
  const parts = fields.flatMap(field => {
    const entityName = entity[field]
    if (entityName === undefined) return []
    if (entityName !== null && (typeof entityName !== 'string' || entityName === '')) {
      throw invalidArgument(field, entityName, 'a name, or null for the default')
    }
    return [{ entityType: entityTypes[field], entityName }]
  })
  if (parts.length === 0) throw invalidArgument('entity', entity, 'one with a user, a clientId or an ip')
  return parts
}

/** Returns the entity as it is stored. @throws RingMQError  INVALID_ARGUMENT */
export function parseEntity ({ user, clientId, ip }: QuotaEntity): QuotaEntity {
  if (typeof clientId === 'string' && /^\s|\s$|.\*|\*.|^[<(]default[>)]$/.test(clientId)) {
    throw invalidArgument('clientId', clientId, "a whole id, or '*' for the default; client ids have no prefixes")
  }
  const parsed = { user: user && parseUser(user), clientId, ip: ip && parseHost(ip, 'ip') }
  return Object.fromEntries(
    fields.filter(field => parsed[field] !== undefined)
      .map(field => [field, parsed[field] === wildcard ? null : parsed[field]])
  )
}

export const isSameEntity = (a: QuotaEntity, b: QuotaEntity): boolean => fields.every(field => a[field] === b[field])

/** Returns why a quota applies to no client, or undefined if it may. Kafka's API stores such quotas. */
export function whyNobody ({ user, clientId }: QuotaEntity): string | undefined {
  if (user?.startsWith('User:') === true) return 'a quota names its user without "User:"'
  const hasStar = user === wildcard || isUserPattern(user ?? '') || clientId?.endsWith(wildcard) === true
  return hasStar ? 'the star is stored as a part of the name' : undefined
}

/** The unit that may follow the amount of each limit. */
const units: ReadonlyMap<string, string> = new Map([
  ['producer_byte_rate', '/s'],
  ['consumer_byte_rate', '/s'],
  ['request_percentage', '%'],
  ['controller_mutation_rate', '/s'],
  ['connection_creation_rate', '/s'],
  ['ringmq.connections', '']
])

/** Parses a limit such as `10MB/s`, `50%` or `unlimited`. @throws RingMQError  INVALID_ARGUMENT */
export function parseLimit (name: string, value: string | number | null, field = name): number | null {
  const unit = units.get(name)
  if (unit === undefined) throw invalidArgument('limit', name, [...units.keys()].join(', '))
  if (typeof value !== 'string') return value
  if (value === 'unlimited') return null
  const amount = value.trim().replace(new RegExp(`\\s*${unit}$`), '')
  const isSize = name.endsWith('byte_rate')
  const limit = isSize ? parseSize(amount) : /^\d+(?:\.\d+)?$/.test(amount) ? Number(amount) : undefined
  if (limit !== undefined && limit > 0) return limit
  throw invalidArgument(field, value, `${isSize ? 'a size such as 10MB' : 'a number'} above 0, or unlimited`)
}

export const decodeEntity = (entity: WireEntity): QuotaEntity =>
  Object.fromEntries(
    fields.flatMap(field =>
      entity.filter(({ entityType }) => entityType === entityTypes[field]).map(({ entityName }) => [field, entityName])
    )
  )

/** @throws RingMQError  INVALID_ARGUMENT */
export function encodeChanges (changes: QuotaChanges): Array<{ key: string, value: number, remove: boolean }> {
  requireObject('values', changes, '{ producer_byte_rate: 1_000_000 }')
  const given = Object.entries(changes).filter(([, value]) => value !== undefined)
  if (given.length === 0) throw new RingMQError('INVALID_ARGUMENT', 'a quota needs at least one limit')
  return given.map(([key, value]) => {
    if (value !== null && !(Number.isFinite(value) && value! > 0)) {
      throw invalidArgument(key, value, 'a number above 0, or null to remove the limit')
    }
    return { key, value: value ?? 0, remove: value === null }
  })
}
