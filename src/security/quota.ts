/** Kafka's client quotas (KIP-546): the entities that they apply to, and their names. */

export const entityTypes = ['user', 'client-id', 'ip'] as const
export type EntityType = typeof entityTypes[number]

/** Has a user, a client id, both, or an IP address. A null name stands for the default of its type. */
export type QuotaEntity = { readonly [Type in EntityType]?: string | null }

export type QuotaName =
  'producer_byte_rate' |
  'consumer_byte_rate' |
  'request_percentage' |
  'controller_mutation_rate' |
  'connection_creation_rate' |
  'ringmq.connections'

export type QuotaValues = { readonly [Name in QuotaName]?: number }

export interface Quota {
  readonly entity: QuotaEntity
  readonly values: QuotaValues
}

/** Returns a text that differs for any two entities. */
export function entityKey (entity: QuotaEntity): string {
  return JSON.stringify(entityTypes.map(type => entity[type] === undefined ? 0 : entity[type]))
}
