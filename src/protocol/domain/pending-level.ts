/**
 * The first feature level that supports pending messages (delayed and half messages); brokers of earlier versions
 * cannot read their log entries. A topic can have `ringmq.delay=true` only from this level on, so a partition with that
 * setting needs no further check. Code that accepts pending messages for other topics must call {@link pendingProblem}.
 */
export const pendingLevel = 3

/** Returns why a cluster at this feature level rejects pending messages, or undefined if it accepts them. */
export function pendingProblem (featureLevel: number): string | undefined {
  if (featureLevel >= pendingLevel) return undefined
  return `delayed and half messages need feature level ${pendingLevel}, and the cluster is at level ` +
    `${featureLevel}; after all brokers are upgraded, run: ringmq cluster upgrade`
}
