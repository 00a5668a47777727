/**
 * What a drain may do to a partition's number of replicas. The controller and the plans of the commands share this
 * rule. A user's topic keeps its number. No user chose that of an internal topic, so it shrinks rather than
 * block a drain.
 */

/** Returns how many brokers must remain for a partition with this many replicas. */
export const brokersToKeep = (replicas: number, isInternal: boolean): number => isInternal ? 1 : replicas

/** Drops the draining replicas that no other broker could take, as far as the partition may shrink. */
export function shrunk<Id> (
  replicas: readonly Id[],
  isInternal: boolean,
  isDraining: (id: Id) => boolean
): readonly Id[] {
  const least = brokersToKeep(replicas.length, isInternal)
  for (const id of replicas.filter(isDraining)) {
    if (replicas.length > least) replicas = replicas.filter(other => other !== id)
  }
  return replicas
}
