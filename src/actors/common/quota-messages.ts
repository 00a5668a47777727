/** Asks what a partition or coordinator holds under each quota for names. It is sent only while one exists. */
import type { Guard } from '../../base/encoding/guards.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import {
  isQuotaKind,
  prefixQuotaBounds,
  type QuotaKind,
  quotaKindNames,
  type StoredQuota
} from '../../protocol/domain/prefix-quota.ts'
import type { Outbox, Reply, Request } from '../../runtime/actor.ts'

export interface MeasureQuotas extends Request {
  readonly kind: 'measure-quotas'
}

export type QuotaUse = readonly [quota: string, kind: QuotaKind, used: number]

export interface QuotasMeasured extends Reply {
  readonly kind: 'quotas-measured'
  readonly errorCode: number
  /** A use that is not listed is 0. */
  readonly uses: readonly QuotaUse[]
}

export function tellQuotaUses ({ replyTo, correlation }: MeasureQuotas, uses: readonly QuotaUse[], out: Outbox): void {
  out.tell<QuotasMeasured>(replyTo, { kind: 'quotas-measured', correlation, errorCode: ErrorCode.NONE, uses })
}

export type ReportUse = (quota: StoredQuota, kind: QuotaKind, used: number) => void

export const quotaUsesMax = prefixQuotaBounds.countMax * quotaKindNames.length

export const isQuotaUse: Guard<QuotaUse> = (value): value is QuotaUse =>
  Array.isArray(value) && typeof value[0] === 'string' && isQuotaKind(value[1]) && Number.isSafeInteger(value[2])
