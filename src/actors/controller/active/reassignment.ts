/**
 * Builds the records of a partition reassignment. The first record stores the target, which is the list of replicas
 * that the partition should end up with. The partition's leader changes its Raft group to that list by itself
 * (learners, joint consensus). Once the leader reports completion, a second record drops the old replicas.
 *
 * ```
 *   1 2 3                                no reassignment
 *   4 2 3 1    adding 4    removing 1    the target is 4 2 3; until it is reached, 1 keeps its files and its vote
 *   4 2 3                                voters 4 2 3 are reported as committed; 1 stops and its files are deleted
 * ```
 * Cancelling a reassignment is another reassignment, back to the original replicas: an added replica may already be a
 * voter, and must not simply vanish.
 */
import type { MemberId, PartitionIndex, TopicId } from '../../../base/ids.ts'
import type { Leadership } from '../leaders-table.ts'
import { sameMembers, type Members, type PartitionReassigned } from '../metadata/record.ts'
import { targetOf, type Assignment } from '../metadata/state.ts'

export interface Place {
  readonly id: TopicId
  readonly partition: PartitionIndex
}

/**
 * Returns the record that reassigns the partition to the replicas `target`, or undefined if it already has or is moving
 * to exactly that list.
 */
export function moveTo (
  { id, partition }: Place,
  assignment: Assignment,
  target: Members
): PartitionReassigned | undefined {
  const present = targetOf(assignment)
  if (sameOrder(present, target)) return undefined
  const { replicas, origin } = assignment
  const before = origin ?? replicas
  const removing = replicas.filter(member => !target.includes(member))
  const adding = target.filter(member => !before.includes(member))
  // If only the order of the replicas changes, there is nothing to wait for.
  const settled = origin === null && adding.length === 0 && removing.length === 0
  return {
    kind: 'partition-reassigned',
    id,
    partition,
    replicas: [...target, ...removing],
    adding,
    removing,
    ...(settled ? {} : { origin: before })
  }
}

/** Returns the record that cancels a reassignment, or undefined if none is in progress. */
export function moveBack ({ id, partition }: Place, assignment: Assignment): PartitionReassigned | undefined {
  const { origin, replicas } = assignment
  if (origin === null) return undefined
  const removing = replicas.filter(member => !origin.includes(member))
  return {
    kind: 'partition-reassigned',
    id,
    partition,
    replicas: [...origin, ...removing],
    adding: [],
    removing,
    origin
  }
}

/** Returns the record that ends a reassignment. Call it once the Raft group has switched to the new replicas. */
export function arrive ({ id, partition }: Place, assignment: Assignment): PartitionReassigned {
  return { kind: 'partition-reassigned', id, partition, replicas: targetOf(assignment), adding: [], removing: [] }
}

/** The part of a leader's report that shows the progress of a reassignment. */
export type Arrival = Pick<Leadership, 'generation' | 'voters' | 'joint'>

/**
 * Whether the leader's report shows that a reassignment is complete: the Raft voters are the requested replicas, and no
 * membership change is under way. Only a report for the current version (`generation`) of the assignment counts. Since
 * an older report, the voters may have changed for a reassignment that was later cancelled.
 */
export function hasArrived (assignment: Assignment, { generation, voters, joint }: Arrival): boolean {
  return assignment.origin !== null && generation === assignment.generation && !joint &&
    sameMembers(voters, targetOf(assignment))
}

export function replaced (members: Members, from: MemberId, to: MemberId): Members {
  return members.map(member => member === from ? to : member)
}

function sameOrder (a: Members, b: Members): boolean {
  return a.length === b.length && a.every((member, index) => member === b[index])
}
