/** The SDK's types for quotas, and their conversion to and from the form in Kafka's protocol. */
import { requireKnownOptions, requireObject } from '../arguments.ts'
import { invalidArgument } from '../errors/error.ts'

/**
 * The clients that a quota applies to: a user, a client id, both together, or an IP address. Null selects the default
 * for all that have no quota of their own.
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

export const decodeEntity = (entity: WireEntity): QuotaEntity =>
  Object.fromEntries(
    fields.flatMap(field =>
      entity.filter(({ entityType }) => entityType === entityTypes[field]).map(({ entityName }) => [field, entityName])
    )
  )

/** @throws RingMQError  INVALID_ARGUMENT */
export function encodeChanges (changes: QuotaChanges): Array<{ key: string, value: number, remove: boolean }> {
  requireObject('values', changes, '{ producer_byte_rate: 1_000_000 }')
  return Object.entries(changes).filter(([, value]) => value !== undefined).map(([key, value]) => {
    if (value !== null && !(Number.isFinite(value) && value! > 0)) {
      throw invalidArgument(key, value, 'a number above 0, or null to remove the limit')
    }
    return { key, value: value ?? 0, remove: value === null }
  })
}
