/**
 * Turns the brokers' observations into faults, on the leader of the metadata. It writes nothing, so it works when the
 * stalled disk is its own. A verdict carries its timers, so the next leader continues where this one stopped.
 */
import type { MemberId } from '../../../base/ids.ts'
import { storeProbeMs } from '../../../protocol/domain/unfitness.ts'
import { blame } from './blame.ts'
import type { Blamed, Fault, Observation, StoreAccess } from './messages.ts'

/** A disk operation, a cut or a lack of space of this age is a fault. */
const faultMs = 3000
/** How long a fault must be absent until it is over. For a disk, each relapse doubles the time. */
const holdMs = 60_000
const holdMsMax = 15 * 60_000

export type Observations = ReadonlyMap<MemberId, Observation>

const keyOf = ({ cause, members }: Fault): string =>
  members.length === 1 ? `${cause} ${members[0]}` : members.toSorted((a, b) => a - b).join()

export class Judge {
  readonly #self: MemberId
  readonly #beatMs: number
  /** Since when each cut or lack of space has been observed without interruption. */
  #seenSince = new Map<string, number>()
  #judgedAt = -Infinity
  /** The latest disk fault of each broker. */
  readonly #diskFaults = new Map<MemberId, { readonly holdMs: number, readonly seenAt: number }>()

  constructor (self: MemberId, beatMs: number) {
    this.#self = self
    this.#beatMs = beatMs
  }

  /** Notes the current faults. Every broker does, so that it recognizes a relapse if it is the leader by then. */
  remember (faults: readonly Blamed[], now: number): void {
    for (const { cause, unfit, holdMs } of faults) {
      if (cause === 'disk') this.#diskFaults.set(unfit, { holdMs, seenAt: now })
    }
  }

  /**
   * Returns the faults one beat after `before`.
   * @param observations  the recent ones, including this broker's
   */
  next (before: readonly Blamed[], observations: Observations, brokers: readonly MemberId[], now: number): Blamed[] {
    const running = runningBrokers(observations)
    const cuts = linkFaults('cut', observations).filter(({ members }) => members.every(end => running.has(end)))
    const full = fullDisks(observations)
    if (now - this.#judgedAt > this.#beatMs) this.#seenSince.clear()
    this.#judgedAt = now
    this.#seenSince = new Map([...cuts, ...full].map(fault => [keyOf(fault), this.#seenSince.get(keyOf(fault)) ?? now]))

    const faults = new Map<string, Fault>()
    for (const fault of before) {
      const observation = observations.get(fault.unfit)
      const lasts = fault.cause === 'disk' ? (observation?.slowestMs ?? 0) > 0 : this.#seenSince.has(keyOf(fault))
      const quietMs = lasts ? 0 : fault.quietMs + this.#beatMs
      const isOver = quietMs >= fault.holdMs || (!lasts && observation?.isStarting === true)
      if (!isOver) faults.set(keyOf(fault), { ...fault, quietMs })
    }
    const hasLasted = (fault: Fault): boolean => now - this.#seenSince.get(keyOf(fault))! >= faultMs
    const lasting = cuts.filter(hasLasted)
    // Brokers measure at different moments, so one seems to be left behind when retention frees all disks at once.
    const short = full.filter(fault => hasLasted(fault) && lacksSpace(observations.get(fault.members[0]!)!))
    const disks = [...this.#slowDisks(observations, now), ...short]
    const mistakes = [...wrongClocks(observations), ...unusableStores(observations)]
    for (const fault of [...disks, ...mistakes, ...lasting, ...linkFaults('flapping', observations)]) {
      faults.set(keyOf(fault), { ...faults.get(keyOf(fault)) ?? fault, quietMs: 0 })
    }
    return blame({
      faults: [...faults.values()].filter(({ members }) => members.every(member => brokers.includes(member))),
      suspected: cuts.filter(cut => !faults.has(keyOf(cut))),
      unfitBefore: before.map(({ unfit }) => unfit),
      controller: this.#self,
      brokers: brokers.length
    })
  }

  /** Moving leaders away from a slow disk helps only if most disks are quick. */
  #slowDisks (observations: Observations, now: number): Fault[] {
    const all = [...observations]
    if (2 * all.filter(([, { isQuick }]) => isQuick).length <= all.length) return []
    return all.filter(([, { slowestMs }]) => slowestMs >= faultMs).map(([member]) => {
      const last = this.#diskFaults.get(member)
      const isRelapse = last !== undefined && now - last.seenAt < holdMsMax
      const ms = isRelapse ? Math.min(2 * last.holdMs, holdMsMax) : holdMs
      return { cause: 'disk', members: [member], quietMs: 0, holdMs: ms }
    })
  }
}

/**
 * A leader stops deliveries and rejects jobs before any write fails, so Raft's rule for full disks never moves it. Most
 * disks must have clearly more space, because replicas usually fill at the same pace.
 */
function fullDisks (observations: Observations): Fault[] {
  const all = [...observations]
  const mostHave = (bytes: number): boolean => 2 * all.filter(([, one]) => one.freeBytes >= bytes).length > all.length
  return all.filter(([, { neededBytes }]) => neededBytes > 0 && mostHave(2 * neededBytes))
    .map(([member]) => ({ cause: 'space', members: [member], quietMs: 0, holdMs }))
}

/** A broker reports its last need until it has twice as much. That prolongs a fault, but must not begin one. */
const lacksSpace = ({ freeBytes, neededBytes }: Observation): boolean => freeBytes < neededBytes

/** One report suffices, because a majority of the clocks has already contradicted that broker. */
function wrongClocks (observations: Observations): Fault[] {
  return [...observations].filter(([, { isClockWrong }]) => isClockWrong)
    .map(([member]) => ({ cause: 'clock', members: [member], quietMs: 0, holdMs }))
}

/**
 * A broker gives way only if the archive's store has worked for another one during its own failures. An outage for all
 * reaches the brokers' probes at different times, so the two must overlap for longer than the time between probes.
 */
function unusableStores (observations: Observations): Fault[] {
  const all = [...observations]
  const overlap = (a: StoreAccess, b: StoreAccess): boolean =>
    Math.min(a.firstAgeMs, b.firstAgeMs) - Math.max(a.lastAgeMs, b.lastAgeMs) > 1.5 * storeProbeMs
  const worksElsewhere = (own: StoreAccess): boolean => all.some(([, { store }]) => store?.works && overlap(own, store))
  return all.filter(([, { store }]) => store?.works === false && worksElsewhere(store))
    .map(([member]) => ({ cause: 'archive', members: [member], quietMs: 0, holdMs }))
}

/** A link to a broker that is down or starting is no cut, so a cut needs a witness that both of its ends run. */
function runningBrokers (observations: Observations): Set<MemberId> {
  return new Set([...observations].flatMap(([member, one]) => one.isStarting ? one.reached : [member, ...one.reached]))
}

function linkFaults (cause: 'cut' | 'flapping', observations: Observations): Fault[] {
  return [...observations].flatMap(([reporter, { down, flapping }]) =>
    (cause === 'cut' ? down : flapping).map(peer => ({ cause, members: [peer, reporter], quietMs: 0, holdMs }))
  )
}
