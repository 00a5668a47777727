/**
 * From which feature level on partitions keep pending messages (delayed and half messages): brokers of earlier versions cannot read their
 * entries. A topic has `ringmq.delay=true` only at this level, so a partition with that setting needs no further check. Who takes pending
 * messages for other topics asks {@link pendingProblem}.
 */
export const pendingLevel = 3

/** Returns why a cluster at this feature level takes no pending messages, or undefined if it takes them. */
export function pendingProblem (featureLevel: number): string | undefined {
  if (featureLevel >= pendingLevel) return undefined
  return `delayed and half messages need feature level ${pendingLevel}, and the cluster is at level ${featureLevel}; after all brokers are upgraded, run: ringmq cluster upgrade`
}
