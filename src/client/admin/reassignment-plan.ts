/**
 * Plans the reassignments for a broker that joins or leaves. A plan moves as few replicas as possible, evens out the
 * load, never puts two replicas of a partition on one broker, and keeps the number of racks. The functions are pure:
 * the same assignment gives the same plan.
 */
import type { ClusterStatus } from './cluster-admin.ts'
export interface PlanBroker {
  readonly id: number
  readonly rack: string | null
}

export interface Assignment {
  readonly topic: string
  readonly partition: number
  /** The replicas, with the preferred leader first. */
  readonly replicas: readonly number[]
}

export interface Move extends Assignment {
  /** The replicas before the move. */
  readonly from: readonly number[]
}

/** No valid plan exists. The message says why. */
export class PlanError extends Error {
  override name = 'PlanError'
}

/**
 * Gives a broker its fair share of replicas. They are taken from the most loaded brokers, until no broker has more than
 * one replica above the new broker's count.
 *
 * @param brokers  all brokers that may hold replicas, including `added`
 */
export function planAdd (assignments: readonly Assignment[], brokers: readonly PlanBroker[], added: number): Move[] {
  const loads = new Loads(assignments, brokers)
  const moves: Move[] = []
  const waiting = new Set(assignments.filter(({ replicas }) => !replicas.includes(added)))
  const share = Math.floor(loads.total / brokers.length)
  while (loads.replicas(added) < share) {
    const best = bestTransfer(waiting, loads, added)
    if (best === undefined) break
    waiting.delete(best.assignment)
    loads.move(best.assignment.replicas, best.from, added)
    moves.push(moveOf(best.assignment, best.from, added))
  }
  return moves
}

interface Transfer {
  readonly assignment: Assignment
  readonly from: number
}

/**
 * Picks the best replica to move to the new broker, taking it from the most loaded one. While the new broker leads less
 * than its share of partitions, this favours replicas that are their partition's preferred leader.
 */
function bestTransfer (waiting: Iterable<Assignment>, loads: Loads, added: number): Transfer | undefined {
  const wantsLeaders = loads.leaders(added) < loads.leaderShare
  let best: Transfer | undefined
  let bestRank: readonly number[] = []
  for (const assignment of waiting) {
    for (const [place, from] of assignment.replicas.entries()) {
      if (!loads.knows(from) || loads.replicas(from) <= loads.replicas(added) + 1) continue
      const others = assignment.replicas.filter(id => id !== from)
      if (loads.conflicts(added, others) > loads.conflicts(from, others)) continue
      const rank = [loads.replicas(from), (place === 0) === wantsLeaders ? 1 : 0, place === 0 ? loads.leaders(from) : 0]
      if (best !== undefined && !isHigher(rank, bestRank)) continue
      best = { assignment, from }
      bestRank = rank
    }
  }
  return best
}

/**
 * Moves all replicas off a broker. Each goes to the least loaded broker that has no replica of that partition.
 *
 * @param brokers  all brokers that may hold replicas, without `drained`
 * @throws PlanError  every remaining broker already has a replica of some partition
 */
export function planDrain (
  assignments: readonly Assignment[],
  brokers: readonly PlanBroker[],
  drained: number
): Move[] {
  const loads = new Loads(assignments, brokers)
  const places = assignments.filter(({ replicas }) => replicas.includes(drained)).map(assignment => {
    const others = assignment.replicas.filter(id => id !== drained)
    const allowed = brokers.map(({ id }) => id).filter(id => !others.includes(id))
    if (allowed.length === 0) {
      throw new PlanError(
        `${assignment.topic}/${assignment.partition} has replicas on brokers ${
          assignment.replicas.join(', ')
        }, and no other broker is left to take one; add one first`
      )
    }
    return { assignment, others, allowed, to: allowed[0]!, leads: assignment.replicas[0] === drained }
  })
  const choose = (place: typeof places[number]): number =>
    place.allowed.reduce((best, id) => isHigher(rankOf(best, place, loads), rankOf(id, place, loads)) ? id : best)
  // First pick a new broker for each replica, beginning with the partitions that have the fewest candidates.
  for (const place of places.toSorted((a, b) => a.allowed.length - b.allowed.length)) {
    place.to = choose(place)
    loads.add(place.to, 1, place.leads)
  }
  // Then reconsider each replica's new broker, given all other choices, until nothing improves. This terminates,
  // because each change reduces the rack conflicts or the sum of the squared loads.
  for (let changed = true; changed;) {
    changed = false
    for (const place of places) {
      loads.add(place.to, -1, place.leads)
      const better = choose(place)
      if (
        loads.conflicts(better, place.others) < loads.conflicts(place.to, place.others) ||
        (loads.conflicts(better, place.others) === loads.conflicts(place.to, place.others) &&
          loads.replicas(better) < loads.replicas(place.to))
      ) {
        place.to = better
        changed = true
      }
      loads.add(place.to, 1, place.leads)
    }
  }
  return places.map(({ assignment, to }) => moveOf(assignment, drained, to))
}

/** Ranks a broker as the target of a replica; lower is better. Avoiding a rack conflict comes first. */
function rankOf (
  id: number,
  { others, leads }: { readonly others: readonly number[], readonly leads: boolean },
  loads: Loads
): readonly number[] {
  return [loads.conflicts(id, others), loads.replicas(id), leads ? loads.leaders(id) : 0, id]
}

function isHigher (a: readonly number[], b: readonly number[]): boolean {
  const at = a.findIndex((value, i) => value !== b[i])
  return at >= 0 && a[at]! > b[at]!
}

/** Replaces broker `from` by `to` at its position, so the preferred leader changes only if it is the one moved. */
function moveOf ({ topic, partition, replicas }: Assignment, from: number, to: number): Move {
  return { topic, partition, from: replicas, replicas: replicas.map(id => id === from ? to : id) }
}

/** Tracks the replica and leader counts of each broker while a plan is built. */
class Loads {
  /** The number of replicas on the brokers that may hold replicas. Only these count towards a fair share. */
  readonly total: number
  /** The number of partitions for which each broker would be the preferred leader in an even distribution. */
  readonly leaderShare: number
  readonly #replicas = new Map<number, number>()
  readonly #leaders = new Map<number, number>()
  readonly #racks: ReadonlyMap<number, string | null>

  constructor (assignments: readonly Assignment[], brokers: readonly PlanBroker[]) {
    this.#racks = new Map(brokers.map(({ id, rack }) => [id, rack]))
    for (const { replicas } of assignments) {
      for (const [place, id] of replicas.entries()) this.add(id, 1, place === 0)
    }
    this.total = brokers.reduce((sum, { id }) => sum + this.replicas(id), 0)
    this.leaderShare = Math.floor(assignments.length / brokers.length)
  }

  /** Whether the broker may hold replicas, that is, whether it was in the constructor's `brokers`. */
  knows (id: number): boolean {
    return this.#racks.has(id)
  }

  replicas (id: number): number {
    return this.#replicas.get(id) ?? 0
  }

  leaders (id: number): number {
    return this.#leaders.get(id) ?? 0
  }

  /** Counts the brokers in `others` that share this broker's rack. A broker without a rack has no conflicts. */
  conflicts (id: number, others: readonly number[]): number {
    const rack = this.#racks.get(id) ?? null
    return rack === null ? 0 : others.filter(other => this.#racks.get(other) === rack).length
  }

  add (id: number, count: number, leads: boolean): void {
    this.#replicas.set(id, this.replicas(id) + count)
    if (leads) this.#leaders.set(id, this.leaders(id) + count)
  }

  move (replicas: readonly number[], from: number, to: number): void {
    const leads = replicas[0] === from
    this.add(from, -1, leads)
    this.add(to, 1, leads)
  }
}

/** Returns the brokers that may receive replicas. The broker with the id `added` is included whatever its state. */
export function usable ({ brokers }: ClusterStatus, added?: number): PlanBroker[] {
  return brokers.filter(({ nodeId, fenced, draining, leaving }) => nodeId === added || !(fenced || draining || leaving))
    .map(({ nodeId, rack }) => ({ id: nodeId, rack }))
}
