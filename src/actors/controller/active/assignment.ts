/**
 * Assigns partitions to brokers. The first goal is to spread each topic evenly, because its partitions are busy at the
 * same time. Ties go to the broker with the lower overall load. The replicas of a partition go to different racks as
 * far as possible. The result is deterministic.
 */
import type { MemberId, NodeId } from '../../../base/ids.ts'
import type { Members } from '../metadata/record.ts'

/** A broker that may be assigned partitions, with its current load. */
export interface Candidate {
  readonly nodeId: NodeId
  readonly member: MemberId
  readonly rack: string | null
  /** The number of replicas on the broker, over all topics. */
  readonly replicas: number
  /** The number of partitions whose preferred leader is this broker, over all topics. */
  readonly leaders: number
  /** The disk usage that the broker last reported. */
  readonly bytes: number
}

/** A candidate's running counts during assignment. `own` and `ownLeaders` count only the topic being assigned. */
interface Tally {
  readonly candidate: Candidate
  own: number
  ownLeaders: number
  replicas: number
  leaders: number
  /** The number of the topic's partitions that this candidate shares with each other candidate. */
  readonly together: Map<Tally, number>
}

export interface Wanted {
  readonly partitions: number
  /** The replication factor, which must not exceed the number of candidates. */
  readonly replicas: number
  /** The replicas of the topic's existing partitions. */
  readonly existing: readonly Members[]
}

/** Returns the replicas of each new partition, the preferred leader first. */
export function assignPartitions (
  candidates: readonly Candidate[],
  { partitions, replicas, existing }: Wanted
): Members[] {
  const inOrder = candidates.toSorted((a, b) => a.nodeId - b.nodeId)
  const tallies = new Map(inOrder.map(candidate => [candidate.member, tallyOf(candidate)]))
  for (const members of existing) {
    for (const [index, member] of members.entries()) {
      const tally = tallies.get(member)
      if (tally === undefined) continue
      tally.own++
      if (index === 0) tally.ownLeaders++
    }
  }
  const sets: Tally[][] = []
  for (let partition = 0; partition < partitions; partition++) sets.push(chooseSet([...tallies.values()], replicas, []))
  const leaders = chooseLeaders(sets, [...tallies.values()])
  return sets.map((set, partition) => {
    const leader = leaders[partition]!
    return [leader, ...set.filter(tally => tally !== leader)].map(tally => tally.candidate.member)
  })
}

/**
 * Chooses the broker that replaces a departing replica, and returns its member id, or undefined if no candidate is
 * left. `stay` lists the replicas that the partition already has, which cannot be chosen and need not be candidates.
 */
export function chooseReplacement (
  candidates: readonly Candidate[],
  stay: Members,
  racksOfStay: ReadonlyArray<string | null>
): MemberId | undefined {
  const free = candidates.filter(({ member }) => !stay.includes(member)).map(tallyOf)
  return free.length === 0 ? undefined : chooseSet(free, 1, racksOfStay)[0]!.candidate.member
}

function tallyOf (candidate: Candidate): Tally {
  return {
    candidate,
    own: 0,
    ownLeaders: 0,
    replicas: candidate.replicas,
    leaders: candidate.leaders,
    together: new Map()
  }
}

/** Picks a partition's replicas one by one, each on the least loaded broker in the racks that it uses least. */
function chooseSet (tallies: readonly Tally[], count: number, racks: ReadonlyArray<string | null>): Tally[] {
  const usedRacks = new Map<string | null, number>()
  for (const rack of racks) usedRacks.set(rack, (usedRacks.get(rack) ?? 0) + 1)
  // A broker without a rack counts as a rack of its own.
  const rackUse = ({ candidate: { rack } }: Tally): number => rack === null ? 0 : usedRacks.get(rack) ?? 0
  const chosen: Tally[] = []
  while (chosen.length < count) {
    let best: Tally | undefined
    for (const tally of tallies) {
      if (chosen.includes(tally)) continue
      if (
        best === undefined || rackUse(tally) - rackUse(best) < 0 ||
        (rackUse(tally) === rackUse(best) && isLessLoaded(tally, best, chosen))
      ) best = tally
    }
    best!.own++
    best!.replicas++
    for (const other of chosen) {
      best!.together.set(other, (best!.together.get(other) ?? 0) + 1)
      other.together.set(best!, (other.together.get(best!) ?? 0) + 1)
    }
    const { rack } = best!.candidate
    usedRacks.set(rack, (usedRacks.get(rack) ?? 0) + 1)
    chosen.push(best!)
  }
  return chosen
}

/**
 * Whether `a` is less loaded than `b`. A tie goes to the broker that shares fewer partitions with those already chosen,
 * so that the work of a failed broker spreads over many others.
 */
function isLessLoaded (a: Tally, b: Tally, chosen: readonly Tally[]): boolean {
  const shared = (tally: Tally): number => chosen.reduce((sum, other) => sum + (tally.together.get(other) ?? 0), 0)
  const difference = a.own - b.own || shared(a) - shared(b) || a.replicas - b.replicas ||
    a.candidate.bytes - b.candidate.bytes || a.candidate.nodeId - b.candidate.nodeId
  return difference < 0
}

/**
 * Chooses a leader for each replica set, so that the brokers' leader counts differ by at most one, as far as racks
 * allow.
 */
function chooseLeaders (sets: Tally[][], tallies: readonly Tally[]): Tally[] {
  const leaders = sets.map(set => {
    const leader = set.reduce((best, tally) => leadsLess(tally, best) ? tally : best)
    leader.ownLeaders++
    leader.leaders++
    return leader
  })
  for (
    let steps = sets.length;
    steps > 0 && (passOn(sets, leaders, tallies) || exchange(sets, leaders, tallies));
    steps--
  );
  return leaders
}

function leadsLess (a: Tally, b: Tally): boolean {
  const difference = a.ownLeaders - b.ownLeaders || a.leaders - b.leaders || a.own - b.own ||
    a.candidate.nodeId - b.candidate.nodeId
  return difference < 0
}

/**
 * Evens out how many partitions the brokers lead: the one with the most loses one, and one with at least two fewer
 * gains one. If no direct handover is possible, each broker on the shortest chain between them passes one on.
 *
 * @returns false if there is no such chain
 */
function passOn (sets: ReadonlyArray<readonly Tally[]>, leaders: Tally[], tallies: readonly Tally[]): boolean {
  const most = tallies.reduce((best, tally) => tally.ownLeaders > best.ownLeaders ? tally : best)
  const given = new Map<Tally, { readonly from: Tally, readonly partition: number }>()
  const reached: Tally[] = [most]
  for (const donor of reached) {
    for (const [partition, set] of sets.entries()) {
      if (leaders[partition] !== donor) continue
      for (const recipient of set) {
        if (reached.includes(recipient)) continue
        given.set(recipient, { from: donor, partition })
        reached.push(recipient)
        if (recipient.ownLeaders + 2 > most.ownLeaders) continue
        most.ownLeaders--
        recipient.ownLeaders++
        for (let at = recipient, step = given.get(at); step !== undefined; at = step.from, step = given.get(at)) {
          leaders[step.partition] = at
        }
        return true
      }
    }
  }
  return false
}

/**
 * Evens out leaderships by swapping replicas, when changing leaders alone (`passOn`) cannot. The broker that leads the
 * fewest partitions takes a leader replica from the broker that leads the most, and gives it a follower replica of
 * another partition in return. Every broker keeps its replica count.
 */
function exchange (sets: Tally[][], leaders: Tally[], tallies: readonly Tally[]): boolean {
  const most = tallies.reduce((best, tally) => tally.ownLeaders > best.ownLeaders ? tally : best)
  const least = tallies.reduce((best, tally) => tally.ownLeaders < best.ownLeaders ? tally : best)
  if (most.ownLeaders - least.ownLeaders < 2) return false
  const given = sets.findIndex((set, partition) =>
    leaders[partition] === most && !set.includes(least) && fits(set, most, least)
  )
  const taken = sets.findIndex((set, partition) =>
    leaders[partition] !== least && set.includes(least) && !set.includes(most) && fits(set, least, most)
  )
  if (given < 0 || taken < 0) return false
  sets[given] = sets[given]!.map(tally => tally === most ? least : tally)
  sets[taken] = sets[taken]!.map(tally => tally === least ? most : tally)
  leaders[given] = least
  most.ownLeaders--
  least.ownLeaders++
  return true
}

/** Whether a partition's replicas span at least as many racks when `comes` replaces `goes`. */
function fits (set: readonly Tally[], goes: Tally, comes: Tally): boolean {
  const { rack } = comes.candidate
  return rack === null || rack === goes.candidate.rack ||
    !set.some(tally => tally !== goes && tally.candidate.rack === rack)
}
