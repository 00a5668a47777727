/** Lists and changes the quotas for names. */
import { alterPrefixQuota } from '../../protocol/apis/alter-prefix-quota.ts'
import { describePrefixQuotas } from '../../protocol/apis/describe-prefix-quotas.ts'
import { tubeResource } from '../../protocol/domain/acl.ts'
import { quotaKindNames, quotaNameProblem } from '../../protocol/domain/prefix-quota.ts'
import { requireKnownOptions, requireObject } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { outlastElection } from '../cluster/elections.ts'
import { requestExtension } from '../cluster/extension-apis.ts'
import { check } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError } from '../errors/error.ts'
import { parseName } from './rule-names.ts'

/** What a quota for names can cap. */
export interface PrefixLimits<Amount = number> {
  /** The unfinished jobs of all matching tubes, including delayed and failed ones. */
  readonly jobs?: Amount | undefined
  /** The finished jobs that keep their results. At this limit, new jobs with `keep` are refused. */
  readonly results?: Amount | undefined
  /** The fairness keys of unfinished jobs, and those that a key rate still holds back. */
  readonly jobKeys?: Amount | undefined
  /** The tubes that have jobs, results, limits or a pause. */
  readonly tubes?: Amount | undefined
  /** The schedules of all matching tubes, and those of each partition of a matching topic. */
  readonly schedules?: Amount | undefined
  /** The partitions of all matching topics. */
  readonly partitions?: Amount | undefined
  /** The delayed and half messages of each partition of a matching topic. */
  readonly waitingMessages?: Amount | undefined
  /** The idempotent producers that have written to each partition of a matching topic within ten minutes. */
  readonly producers?: Amount | undefined
  /** The matching consumer groups of each of the 16 coordinators, over which groups are spread evenly. */
  readonly groups?: Amount | undefined
  /** The matching transactional ids of each of the 16 coordinators. A new id replaces one idle for 15 minutes. */
  readonly transactionalIds?: Amount | undefined
}

/** A quota for names with its use, returned by `admin.listPrefixQuotas`. */
export interface PrefixQuota {
  /** A prefix such as `shop-*`, or the whole name of a tube or topic. */
  readonly name: string
  readonly limits: PrefixLimits
  /** The use of each limit, or null while a leader does not respond. */
  readonly used: PrefixLimits<number | null>
}

const feature = 'quotas for names'

export async function listPrefixQuotas (cluster: Cluster): Promise<PrefixQuota[]> {
  const { errorCode, errorMessage, quotas } = await requestExtension(
    await cluster.any(),
    describePrefixQuotas,
    {},
    feature
  )
  check(errorCode, errorMessage)
  return quotas.sort((a, b) => a.name < b.name ? -1 : 1).map(({ name, limits }) => ({
    name,
    limits: Object.fromEntries(limits.map(({ kind, max }) => [kind, max])),
    used: Object.fromEntries(limits.map(({ kind, used }) => [kind, used < 0 ? null : used]))
  }))
}

export async function setPrefixQuota (cluster: Cluster, name: string, changes: PrefixLimits<number | null>) {
  if (typeof name !== 'string') throw invalidArgument('name', name, "a prefix such as 'shop-*', or a whole name")
  const problem = quotaNameProblem(name)
  if (problem !== undefined) throw new RingMQError('INVALID_ARGUMENT', problem)
  requireObject('limits', changes, '{ jobs: 100_000 }')
  requireKnownOptions(changes, quotaKindNames)
  const limits = quotaKindNames.flatMap(kind => {
    const max = changes[kind]
    if (max === undefined || max === null || (Number.isSafeInteger(max) && max >= 0)) {
      return max === undefined ? [] : { kind, max: max ?? -1 }
    }
    throw invalidArgument(kind, max, 'a whole number from 0 on, or null to remove the limit')
  })
  if (limits.length === 0) throw invalidArgument('limits', changes, `some of ${quotaKindNames.join(', ')}`)
  // A quota that an earlier version has stored under such a name can still be removed.
  if (limits.some(({ max }) => max >= 0) && parseName(name, 'name').startsWith(tubeResource(''))) {
    throw invalidArgument('name', name, `a tube's name or prefix without ${tubeResource('')}`)
  }
  await outlastElection(cluster, async () => {
    const response = await requestExtension(await cluster.any(), alterPrefixQuota, { name, limits }, feature)
    check(response.errorCode, response.errorMessage, { cluster: 'Alter', user: cluster.username })
  })
}
