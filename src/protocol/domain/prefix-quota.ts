/**
 * Quotas on the state that names with a prefix may hold, so that one team cannot use up what all share. A quota's name
 * is a prefix that ends with `*`, or the whole name of a tube, topic, group or transactional id. Every matching quota
 * applies.
 */
import { quotaRemedy } from './refusal-texts.ts'

/** What a quota can cap, each with the words for it. */
export const quotaKinds = {
  jobs: 'unfinished jobs',
  results: 'kept results',
  jobKeys: 'job keys',
  tubes: 'tubes',
  schedules: 'schedules',
  partitions: 'partitions',
  waitingMessages: 'waiting messages in a partition',
  producers: 'idempotent producers of a partition',
  groups: 'consumer groups of a coordinator',
  transactionalIds: 'transactional ids of a coordinator'
} as const
export type QuotaKind = keyof typeof quotaKinds
export const quotaKindNames = Object.keys(quotaKinds) as QuotaKind[]
export const isQuotaKind = (text: unknown): text is QuotaKind => quotaKindNames.includes(text as QuotaKind)

export interface StoredQuota {
  readonly name: string
  readonly limits: { readonly [Kind in QuotaKind]?: number }
}

/** `used` has an entry for each limit. It is NaN if a leader has not responded. */
export interface UsedQuota extends StoredQuota {
  readonly used: Map<QuotaKind, number>
}

/** All quotas of a cluster. */
export interface QuotaSet {
  /** Grows with each change, so that a copy need not be compared. */
  readonly version: number
  readonly quotas: readonly StoredQuota[]
}

/** Each thread gets the whole set whenever a broker changes, so it must stay small. */
export const prefixQuotaBounds = { countMax: 2000, nameBytesMax: 255 }

/** Returns why a quota cannot have this name, or undefined if it can. */
export function quotaNameProblem (name: string): string | undefined {
  const { nameBytesMax } = prefixQuotaBounds
  if (name === '' || Buffer.byteLength(name) > nameBytesMax) return `a quota's name has 1 to ${nameBytesMax} bytes`
  return /\*./s.test(name) ? `a quota's name may have "*" only at its end, as in "shop-*"` : undefined
}

/** Returns the shortest name to which a quota applies. */
export const stemOf = (name: string): string => name.endsWith('*') ? name.slice(0, -1) : name
export const appliesTo = (quota: StoredQuota, name: string): boolean =>
  quota.name.endsWith('*') ? name.startsWith(stemOf(quota.name)) : name === quota.name

/** How far work that drains a backlog may exceed a limit: retries, dead letters and the follow-ups of a worker. */
export const allowanceOf = (kind: QuotaKind, limit: number): number =>
  Math.max(kind === 'partitions' || kind === 'tubes' ? 100 : 1000, Math.ceil(limit / 10))

const ownRemedies: Partial<Record<QuotaKind, string>> = {
  results: 'wait until some expire',
  partitions: 'delete topics',
  schedules: 'delete some',
  producers: 'reuse producers (an idle one counts for ten minutes)',
  groups: 'delete some',
  jobKeys: 'finish their jobs (under a keyRate, a key counts until it has earned back its starts)'
}

export function quotaRefusalText ({ name, limits }: StoredQuota, kind: QuotaKind, added = 1): string {
  const advice = added > Math.max(1, limits[kind]!)
    ? `this request alone adds ${added}, so send fewer`
    : ownRemedies[kind]
  return `the quota ${JSON.stringify(name)} limits ${quotaKinds[kind]} to ${limits[kind]}; ` +
    `${advice ?? 'finish or delete some'}, ${quotaRemedy}`
}

const none: readonly never[] = []

/** Finds the quotas of a name with one lookup for each length that a prefix has. */
export class QuotaIndex {
  readonly version: number
  readonly quotas: readonly StoredQuota[]
  readonly #byName: ReadonlyMap<string, StoredQuota>
  readonly #byPrefix: ReadonlyMap<string, StoredQuota>
  readonly #lengths: readonly number[]

  constructor ({ version, quotas }: QuotaSet = { version: 0, quotas: none }) {
    this.version = version
    this.quotas = quotas
    const select = (isPrefix: boolean) =>
      new Map(quotas.filter(({ name }) => name.endsWith('*') === isPrefix).map(one => [stemOf(one.name), one]))
    this.#byName = select(false)
    this.#byPrefix = select(true)
    this.#lengths = [...new Set(this.#byPrefix.keys().map(({ length }) => length))].sort((a, b) => b - a)
  }

  /** Returns the quotas that apply, the most specific first. */
  matching (name: string): readonly StoredQuota[] {
    if (this.quotas.length === 0) return none
    const whole = this.#byName.get(name)
    const found = whole === undefined ? [] : [whole]
    for (const length of this.#lengths) {
      const quota = length <= name.length ? this.#byPrefix.get(name.slice(0, length)) : undefined
      if (quota !== undefined) found.push(quota)
    }
    return found
  }

  /**
   * Returns the text of a refusal if the name may not have `added` more, and otherwise undefined.
   * @param drains  whether the allowance applies
   */
  refusal (name: string, kind: QuotaKind, usedOf: (quota: StoredQuota) => number, added: number, drains = false) {
    const exceeded = this.matching(name).find(quota => {
      const limit = quota.limits[kind]
      return limit !== undefined && usedOf(quota) + added > limit + (drains ? allowanceOf(kind, limit) : 0)
    })
    return exceeded && quotaRefusalText(exceeded, kind, added)
  }
}
