/** The use of the quotas for names, as subjects of the alert about limits. */
import type { QuotaKind, UsedQuota } from '../../protocol/domain/prefix-quota.ts'
import type { Sample } from './sample.ts'

/** Gives each limit a subject such as `shop-* jobs`. An unused limit of 0 is not near. */
export function sampleQuotas (sample: Sample, quotas: readonly UsedQuota[]): void {
  sample.measured('used.quota')
  for (const { name, limits, used } of quotas) {
    for (const [kind, amount] of used) sample.set('used.quota', amount / Math.max(1, limits[kind]!), `${name} ${kind}`)
  }
}

export function parseQuotaSubject (subject: string): { readonly name: string, readonly kind: QuotaKind } {
  const space = subject.lastIndexOf(' ')
  return { name: subject.slice(0, space), kind: subject.slice(space + 1) as QuotaKind }
}
