/**
 * Chooses a healthy core that holds a majority of every Raft group, and gives the other brokers faults that never end.
 *
 * CoreServes: once the endless faults have begun, every errand ends within 15 s and one request timeout.
 * ReportWithdrawn: after that time, no broker names itself as the leader of a term that had ended by then.
 * LeadersRest: after that time, no group changes its leader twice. One change may bring back a preferred leader.
 * Moves of replicas are exempt, a killed leader may succeed itself, and a disk that regains space may be trusted and
 * fill again once a minute.
 * NoFalseClockAlert: no broker raises an alert about clocks while all are right.
 */
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { hasQuorum } from '../../../src/replication/raft/configuration.ts'
import { requestMs } from '../clients/sim-client.ts'
import type { GroupView } from '../group-view.ts'
import type { SimBroker } from '../sim-broker.ts'
import { type Cluster, connect } from './cluster.ts'
import { type EndlessFault, endlessFaults, noticedMsOf } from './endless-faults.ts'
import type { EndlessShape } from './endless-shape.ts'
import { type Errand, prepareErrands, useNewTopic } from './errands.ts'
import { followFromAfar } from './far-follower.ts'
import { OldBoots } from './old-boots.ts'
import { Operators } from './operators.ts'
import { founderCount, Replacement } from './replacement.ts'
import type { Siege, Sideline } from './siege.ts'
import { WrongClocks } from './wrong-clocks.ts'

const resumeMsMax = 15_000 + requestMs
const prepareMsMax = 60_000
/** Groups fall asleep between errands, so that faults meet them in both states. */
const pauseMsMax = 5000
/** The general shape's checks begin this long after the faults, when these have had their effect. */
const effectMs = 5000
const sidelinesMsMax = 180_000
/** A broker that was short of space is trusted again after this time without a shortage. */
const spaceHoldMs = 60_000

export class Endless {
  readonly #core: Set<SimBroker>
  readonly #farEnds = new Set<number>()
  readonly #victims = new Map<SimBroker, EndlessFault>()
  readonly #cluster: Siege
  readonly #sidelines: readonly Sideline[]
  #haveSidelinesEnded = false
  readonly #shape: EndlessShape
  /** When each errand that is in progress began. */
  readonly #open = new Map<string, number>()
  readonly #struck: string[] = []
  /** The number of leaders that each group had had when work should have resumed. */
  #leadersBefore = new Map<GroupView, number>()
  #struckMs = Infinity
  #isOver = false

  constructor (cluster: Cluster) {
    const { clocks, hasOldBoots, hasOperators, replacement } = this.#shape = cluster.shape.endless!
    const core = this.#core = new Set(cluster.brokers.slice(0, cluster.shape.founders))
    const siege = this.#cluster = {
      ...cluster,
      core,
      victims: this.#victims,
      farEnds: this.#farEnds,
      violate: this.#violate.bind(this)
    }
    this.#sidelines = [
      clocks && new WrongClocks(siege, clocks),
      hasOldBoots && new OldBoots(siege),
      hasOperators && new Operators(siege),
      replacement && new Replacement(siege, replacement)
    ].filter(sideline => !!sideline)
  }

  /** The healthy brokers. */
  get core (): SimBroker[] {
    return [...this.#core]
  }

  /** Runs every errand once, which creates the internal topics, and then keeps repeating them. */
  prepare (): void {
    const { world } = this.#cluster
    world.complete('every errand has run without faults', prepareMsMax, async () => {
      const errands = await prepareErrands(this.#cluster)
      await Promise.all(errands.values().map(errand => errand(0)))
      for (const sideline of this.#sidelines) await sideline.prepare?.()
      // What is due at a date waits for a month if all clocks are put back.
      if (this.#shape.clocks?.errorsMs.length === this.#core.size || this.#shape.hasOldBoots) return
      for (const [name, errand] of errands) this.#repeat(name, errand, 1)
    })
  }

  /** Call it when the ordinary faults have ended. */
  strike (): void {
    const { world, watch, brokers } = this.#cluster
    world.run(world.nowMs + this.#shape.afterMs)
    // A replica that may have lost entries cannot vote, so its broker is not healthy yet.
    world.await('all brokers are whole', prepareMsMax, () => brokers.every(broker => watch.isWhole(broker)))
    this.#struckMs = world.nowMs
    world.spawn(async () => {
      const victims = this.#shape.faults.map(() => this.#leaveOut())
      for (const [index, victim] of victims.entries()) if (victim) this.#afflict(victim, this.#shape.faults[index]!)
      this.#checkErrands()
      await this.#runSidelines()
    })
    world.plan(resumeMsMax, 'resumed', undefined, () => {
      this.#leadersBefore = new Map(watch.groups.map(group => [group, group.leaders.size]))
      this.#createTopic()
    })
    world.run(world.nowMs + effectMs)
  }

  /** Waits until the core has had its time to take over. A leader with a slow disk shows readers too little. */
  awaitTakeOver (): void {
    this.#cluster.world.run(this.#struckMs + resumeMsMax)
  }

  /** @throws Violation */
  finish (): void {
    const { world } = this.#cluster
    world.run(this.#struckMs + this.#shape.watchMs)
    world.await('the work beside the errands has ended', sidelinesMsMax, () => this.#haveSidelinesEnded)
    this.#isOver = true
    world.complete('all brokers were asked who leads', resumeMsMax, () => this.#checkClaims())
    world.await('the last errands have ended', 2 * resumeMsMax, () => this.#open.size === 0)
    for (const [{ name, leaders }, before] of this.#leadersBefore) {
      const later = this.#changesIn([...leaders], before).map(([term, broker]) => `${broker} in term ${term}`)
      if (later.length <= this.#changesMax) continue
      this.#violate('LeadersRest', `${name} still changes its leader, to ${later.join(', ')}`)
    }
    const alarmed = this.#cluster.brokers.find(({ number }) => world.noted('clock-alert', number) > 0)
    if (alarmed !== undefined && this.#shape.clocks === undefined && !this.#shape.hasOldBoots) {
      this.#violate('NoFalseClockAlert', `broker ${alarmed.number} has raised an alert about clocks`)
    }
    world.run(world.nowMs)
  }

  /** A killed leader may be back before its followers campaign. It then succeeds itself, which is no change. */
  #changesIn (elections: ReadonlyArray<[term: number, broker: number]>, first: number): Array<[number, number]> {
    const isKilled = (broker: number): boolean =>
      this.#victims.get(this.#cluster.brokers[broker - 1]!) === 'repeated-kills'
    return elections.filter(([, broker], at) => at >= first && !(isKilled(broker) && broker === elections[at - 1]?.[1]))
  }

  /** The changes of leader that a group may have once work has resumed. */
  get #changesMax (): number {
    // Boots, and the brief faults beside wrong clocks, may stop any leader, also after the count has begun.
    if (this.#movesReplicas || this.#shape.hasOldBoots || (this.#shape.clocks?.faults.length ?? 0) > 0) return Infinity
    // A disk that has had space for a minute is rightly trusted, and may then fill again.
    const mayRelapse = this.#victims.values().some(fault => fault === 'filled-disk')
    return 1 + (mayRelapse ? 2 * Math.floor(this.#shape.watchMs / spaceHoldMs) : 0)
  }

  get #movesReplicas (): boolean {
    return this.#shape.hasOperators === true || this.#shape.replacement !== undefined
  }

  async #runSidelines (): Promise<void> {
    const far = this.#victims.keys().find(broker => this.#victims.get(broker) === 'far')
    // Operators would drain the brokers of its partitions.
    const afar = far !== undefined && !this.#movesReplicas && followFromAfar(this.#cluster, far)
    await Promise.all([afar, ...this.#sidelines.map(sideline => sideline.run())])
    this.#haveSidelinesEnded = true
  }

  /**
   * With two faulty brokers, a new partition need not have its majority in the core. After moves there may be too few
   * brokers for three replicas, but a single one must avoid a broker that is known to be faulty.
   */
  #createTopic (): void {
    if (this.#victims.size !== 1) return
    const [victim, fault] = [...this.#victims][0]!
    if (this.#movesReplicas && noticedMsOf(fault) === Infinity) return
    const { shape, world } = this.#cluster
    const cluster = this.#movesReplicas ? { ...this.#cluster, shape: { ...shape, replicas: 1 } } : this.#cluster
    world.spawn(() => this.#time('topic', useNewTopic(cluster, victim)))
  }

  /** Takes a broker out of the core, if that can spare one. It prefers the leader of a random group. */
  #leaveOut (): SimBroker | undefined {
    const { groups } = this.#cluster.watch
    const spares = this.core.filter(spare => {
      const stays = (member: number): boolean => this.core.some(one => one !== spare && one.number === member)
      return groups.every(group => hasQuorum(group.newestConfiguration()!.configuration, stays))
    })
    const leader = [...this.#pick(groups)!.leaders.values()].at(-1)
    const wanted = this.#shape.replacement === undefined ? leader : founderCount + 1
    const victim = spares.find(({ number }) => number === wanted) ?? this.#pick(spares)
    if (victim !== undefined) this.#core.delete(victim)
    return victim
  }

  #afflict (victim: SimBroker, fault: EndlessFault): void {
    const field = { ...this.#cluster, peer: this.#pick(this.core)!.number }
    const begin = (): () => void => {
      endlessFaults[fault](field, victim)
      return () => {}
    }
    this.#victims.set(victim, fault)
    if (/-peer$|^flapping-link$|^dead-bulk/.test(fault)) this.#farEnds.add(field.peer)
    this.#struck.push(`${fault} of broker ${victim.number} (peer ${field.peer})`)
    // The invariants know ordinary faults by their notes.
    field.world.note(fault, victim.number, () => 'without end')
    field.nemesis.strike(field, { name: `endless-${fault}`, lastsMs: Infinity, begin }, victim, 1)
  }

  #repeat (name: string, errand: Errand, number: number): void {
    const { world, random } = this.#cluster
    world.plan(pauseMsMax * random.next(), 'errand', undefined, () => {
      if (this.#isOver) return
      world.spawn(async () => {
        await this.#time(name, errand(number))
        this.#repeat(name, errand, number + 1)
      })
    })
  }

  async #time (name: string, work: Promise<unknown>): Promise<void> {
    this.#open.set(name, this.#cluster.world.nowMs)
    await work
    this.#open.delete(name)
  }

  #checkErrands (): void {
    const { world } = this.#cluster
    for (const [name, beganMs] of this.#open) {
      if (world.nowMs <= Math.max(beganMs, this.#struckMs) + resumeMsMax) continue
      this.#violate('CoreServes', `errand-${name} from ${Math.round(beganMs)} ms has not ended`)
    }
    world.plan(250, 'errands-checked', undefined, () => this.#checkErrands())
  }

  /** The errands would not notice a false claim, as long as the broker also sends its clients away. */
  async #checkClaims (): Promise<void> {
    const { brokers, watch } = this.#cluster
    const caller = connect(this.#cluster, 'claims', '')
    for (const broker of brokers) {
      const response = await caller.send(broker, metadata, 12, { topics: null, allowAutoTopicCreation: false })
      for (const { topicId, partitions } of response?.topics ?? []) {
        for (const [index, { leaderId, leaderEpoch }] of partitions.entries()) {
          const group = watch.groupIn(`${topicId}-${index}`)
          if (group === undefined || leaderId !== broker.number) continue
          const terms = group.leaders.keys().take(this.#leadersBefore.get(group) ?? 0)
          if (terms.every(term => term <= leaderEpoch)) continue
          this.#violate('ReportWithdrawn', `broker ${leaderId} still claims ${group.name} in term ${leaderEpoch}`)
        }
      }
    }
  }

  #violate (invariant: string, what: string): void {
    const faults = `${this.#struck.join(' and ') || 'wrong clocks'} since ${Math.round(this.#struckMs)} ms`
    this.#cluster.world.violate(invariant, `${what}, with ${faults}`)
  }

  #pick<T> (items: readonly T[]): T | undefined {
    return items[Math.floor(this.#cluster.random.next() * items.length)]
  }
}
