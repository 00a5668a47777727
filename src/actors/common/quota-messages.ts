/** Asks what a partition or coordinator holds under each quota for names. It is sent only while one exists. */
import { listOf } from '../../base/encoding/guards.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import {
  isQuotaKind,
  prefixQuotaBounds,
  type QuotaKind,
  quotaKindNames,
  type StoredQuota
} from '../../protocol/domain/prefix-quota.ts'
import { type Declared, fallibleReply, request } from '../../replication/replica/declared.ts'
import type { Outbox, ReplyTo } from '../../runtime/actor.ts'

export type QuotaUse = readonly [quota: string, kind: QuotaKind, used: number]
const isQuotaUse = (value: unknown): value is QuotaUse =>
  Array.isArray(value) && typeof value[0] === 'string' && isQuotaKind(value[1]) && Number.isSafeInteger(value[2])

const quotasMeasured = fallibleReply(
  'quotas-measured',
  { uses: [] },
  {
    /** A use that is not listed is 0. */
    uses: listOf(isQuotaUse, prefixQuotaBounds.countMax * quotaKindNames.length)
  }
)
export const quotaRequests = { 'measure-quotas': request(quotasMeasured, {}) }

export type MeasureQuotas = Declared<typeof quotaRequests>
export type QuotasMeasured = ReplyTo<MeasureQuotas>

export function tellQuotaUses ({ replyTo, correlation }: MeasureQuotas, uses: readonly QuotaUse[], out: Outbox): void {
  out.tell<QuotasMeasured>(replyTo, { kind: 'quotas-measured', correlation, errorCode: ErrorCode.NONE, uses })
}

export type ReportUse = (quota: StoredQuota, kind: QuotaKind, used: number) => void
