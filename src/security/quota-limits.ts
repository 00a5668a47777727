/** Finds the quota that applies to a client, with Kafka's precedence, and the clients that share it. */
import { entityKey, type Quota, type QuotaEntity, type QuotaName } from './quota.ts'

export interface Limit {
  readonly name: QuotaName
  readonly value: number
  /** Clients with the same key share the quota. */
  readonly key: string
  /** A key shared by all of the user's clients. It replaces `key` when too many token buckets exist. */
  readonly fallbackKey: string
}

export interface QuotaClient {
  /** The principal without its `User:` prefix. */
  readonly user: string
  readonly clientId: string
}

type Quotas = ReadonlyMap<string, Quota>

/** Client ids are cut to this length in quota keys, so that a client cannot make a key arbitrarily large. */
export const clientIdLengthMax = 256

/** Returns the entities that cover a client, the most specific first. */
function entitiesOf ({ user, clientId }: QuotaClient): QuotaEntity[] {
  return [
    { user, 'client-id': clientId },
    { user, 'client-id': null },
    { user },
    { user: null, 'client-id': clientId },
    { user: null, 'client-id': null },
    { user: null },
    { 'client-id': clientId },
    { 'client-id': null }
  ]
}

/** Returns the most specific limit of each quota type. A default quota gives each client its own allowance. */
export function clientLimits (quotas: Quotas, client: QuotaClient): Map<QuotaName, Limit> {
  const { user, clientId } = client
  return limitsOf(quotas, entitiesOf(client), { user }, entity => ({
    ...entity.user === undefined ? {} : { user },
    ...entity['client-id'] === undefined ? {} : { 'client-id': clientId.slice(0, clientIdLengthMax) }
  }))
}

export function addressLimits (quotas: Quotas, ip: string): Map<QuotaName, Limit> {
  return limitsOf(quotas, [{ ip }, { ip: null }], { ip: null }, () => ({ ip }))
}

/** @param sharers  returns the actual user, client id or IP address to which a (possibly default) quota is charged */
function limitsOf (
  quotas: Quotas,
  entities: readonly QuotaEntity[],
  fallback: QuotaEntity,
  sharers: (entity: QuotaEntity) => QuotaEntity
): Map<QuotaName, Limit> {
  const limits = new Map<QuotaName, Limit>()
  if (quotas.size === 0) return limits
  for (const entity of entities) {
    const values = Object.entries(quotas.get(entityKey(entity))?.values ?? {}) as Array<[QuotaName, number]>
    for (const [name, value] of values) {
      if (limits.has(name)) continue
      const key = `${name} ${entityKey(sharers(entity))}`
      limits.set(name, { name, value, key, fallbackKey: `${name} rest ${entityKey(fallback)}` })
    }
  }
  return limits
}
