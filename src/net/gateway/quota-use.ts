/** Finds out how much of each quota for names is in use, from the metadata and from the partitions' leaders. */
import { noNode, type TopicImage } from '../../actors/controller/messages.ts'
import { forEach } from '../../base/overlap.ts'
import { groupsTopic, isInternal, jobsTopic } from '../../protocol/domain/internal-topics.ts'
import { QuotaIndex, type QuotaKind, type StoredQuota, type UsedQuota } from '../../protocol/domain/prefix-quota.ts'
import type { Gateway } from './gateway.ts'
import { askLeader } from './partition-leaders.ts'

const responseMsMax = 1000
const askingMsMax = 2000
const requestsAtOnce = 64

/** Returns the limits whose use a topic's leaders know. */
function kindsOf (topic: TopicImage): readonly QuotaKind[] {
  if (topic.name === jobsTopic.name) return ['jobs', 'results', 'jobKeys', 'tubes', 'schedules']
  if (!isInternal(topic)) return ['waitingMessages', 'schedules', 'producers']
  return [topic.name === groupsTopic.name ? 'groups' : 'transactionalIds']
}

/**
 * A limit for each partition or coordinator counts for the fullest one. The job queue is such a partition.
 * @param scope  `own` counts only what this broker leads, and the partitions if it is the active controller
 */
export async function readQuotaUse (
  gateway: Gateway,
  scope: 'cluster' | 'own',
  isWanted = (_: StoredQuota): boolean => true
): Promise<UsedQuota[]> {
  const { metadata } = gateway
  const { self, controller, prefixQuotas } = metadata.cluster
  const quotas = (prefixQuotas?.quotas ?? []).filter(isWanted).map((quota): UsedQuota => {
    return { ...quota, used: new Map(Object.keys(quota.limits).map(kind => [kind as QuotaKind, 0])) }
  })
  if (quotas.length === 0) return quotas
  const index = new QuotaIndex({ version: 0, quotas })
  const byName = new Map(quotas.map(quota => [quota.name, quota]))
  const raise = (name: string, kind: QuotaKind, next: (used: number) => number): void => {
    const used = byName.get(name)?.used
    if (used?.has(kind) === true) used.set(kind, next(used.get(kind)!))
  }
  const isCounted = (node: number): boolean => scope === 'cluster' || node === self || node === noNode
  const asked: Array<{ topic: TopicImage, partition: number, concerns: readonly StoredQuota[] }> = []
  for (const topic of metadata.topics()) {
    const matching = isInternal(topic) ? [] : index.matching(topic.name)
    const count = !isCounted(controller) ? 0 : scope === 'own' && controller === noNode ? NaN : topic.partitions.length
    for (const { name } of matching) raise(name, 'partitions', used => used + count)
    const kinds = kindsOf(topic)
    const concerns = (isInternal(topic) ? quotas : matching).filter(({ limits }) => kinds.some(kind => kind in limits))
    if (concerns.length === 0) continue
    for (const [partition, { leader }] of topic.partitions.entries()) {
      if (isCounted(leader)) asked.push({ topic, partition, concerns })
    }
  }
  let isLate = false
  const timer = gateway.onTimer(askingMsMax, {
    timeUp: () => {
      isLate = true
    }
  })
  await forEach(asked, requestsAtOnce, async ({ topic, partition, concerns }) => {
    const query = { kind: 'measure-quotas' } as const
    const reply = isLate ? undefined : await askLeader(gateway, topic, partition, query, responseMsMax)
    for (const [name, kind, amount] of reply?.uses ?? []) raise(name, kind, used => Math.max(used, amount))
    if (reply !== undefined) return
    for (const { name } of concerns) {
      for (const kind of kindsOf(topic)) raise(name, kind, () => NaN)
    }
  })
  gateway.cancelTimer(timer)
  return quotas
}
