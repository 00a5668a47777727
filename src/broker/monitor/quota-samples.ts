/** The use of the quotas for names, as subjects of the alert about limits. */
import type { QuotaKind, UsedQuota } from '../../protocol/domain/prefix-quota.ts'
import type { Sample } from './sample.ts'

/** Gives each limit a subject such as `shop-* jobs`. An unused limit of 0 is not near. */
export function sampleQuotas (
  sample: Sample,
  signal: 'used.quota' | 'watched.quota',
  quotas: readonly UsedQuota[]
): void {
  sample.measured(signal)
  for (const { name, limits, used } of quotas) {
    for (const [kind, amount] of used) sample.set(signal, amount / Math.max(1, limits[kind]!), `${name} ${kind}`)
  }
}

/** The names of the limits that all clients share have no space. */
export const isQuotaSubject = (subject: string): boolean => subject.includes(' ')

export function parseQuotaSubject (subject: string): { readonly name: string, readonly kind: QuotaKind } {
  const space = subject.lastIndexOf(' ')
  return { name: subject.slice(0, space), kind: subject.slice(space + 1) as QuotaKind }
}
