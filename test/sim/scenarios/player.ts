/** Plays the script of a scenario. A step that cannot happen ends the run with a violation of `ScriptPlayed`. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { alterPartitionReassignments } from '../../../src/protocol/apis/alter-partition-reassignments.ts'
import { electLeaders } from '../../../src/protocol/apis/elect-leaders.ts'
import type { SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import type { GroupView } from '../group-view.ts'
import { faultKindOf, type Nemesis } from '../nemesis.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { FaultStep, MoveStep, Role, Step } from './scenario.ts'

export interface PlayerOptions {
  readonly field: Battlefield
  readonly nemesis: Nemesis
  /** Its topic is the subject's. */
  readonly client: SimClient
  /** Returns the subject's Raft group, or undefined while the client does not know the topic. */
  readonly subject: () => GroupView | undefined
}

/** The longest wait for anything that a step needs. */
const stepMsMax = 90_000
/** Each step begins up to this much later, so that seeds differ in what is in flight. */
const jitterMs = 50
const retryMs = 100
const timeoutMs = 2000
const fixedRoles: readonly Role[] = ['first', 'second', 'third']
const spareRoles: readonly Role[] = ['spare', 'other spare']

export class Player {
  readonly #options: PlayerOptions
  readonly #field: Battlefield
  readonly #cast = new Map<Role, SimBroker | undefined>()
  #group!: GroupView

  constructor (options: PlayerOptions) {
    this.#options = options
    this.#field = options.field
  }

  /** @throws Violation */
  play (script: readonly Step[]): void {
    this.#findSubject()
    const leader = this.#brokerOf('leader')
    const others = this.#field.brokers.filter(broker => broker !== leader)
    const voters = [leader, ...others.filter(({ number }) => this.#voters.includes(number))]
    const spares = others.filter(broker => !voters.includes(broker))
    for (const [index, role] of fixedRoles.entries()) this.#cast.set(role, voters[index])
    for (const [index, role] of spareRoles.entries()) this.#cast.set(role, spares[index])
    this.#playAll(script)
  }

  #findSubject (): void {
    const { client, subject } = this.#options
    const check = (): void => {
      if (subject() === undefined) client.refresh(check)
    }
    check()
    this.#until('the subject exists', () => subject() !== undefined)
    this.#group = subject()!
    // The first leader may hand over to the preferred one, and clients introduce themselves.
    this.#wait(1000)
  }

  #playAll (steps: readonly Step[]): void {
    for (const step of steps) {
      this.#wait(jitterMs * this.#field.random.next())
      if ('fault' in step) this.#strike(step)
      else if ('moveTo' in step) this.#move(step)
      else if ('handTo' in step) this.#handOver(this.#brokerOf(step.handTo), step.waits)
      else if ('waitMs' in step) this.#wait(step.waitMs)
      else {
        const { number } = this.#brokerOf(step.on)
        const { world } = this.#field
        const note = 'awaitNote' in step ? step.awaitNote : step.awaitNext
        const before = 'awaitNote' in step ? 0 : world.noted(note, number)
        this.#until(`broker ${number} notes ${note}`, () => world.noted(note, number) > before)
      }
    }
  }

  #strike ({ fault, on, to, strength = 1, forMs = 0, meanwhile = [] }: FaultStep): void {
    const { world } = this.#field
    const kind = faultKindOf(fault)
    const { evidence = fault } = kind
    const broker = this.#brokerOf(on)
    this.#until(`broker ${broker.number} runs before ${fault}`, () => broker.accept !== undefined)
    const peer = to === undefined ? undefined : this.#brokerOf(to).number
    const field = { ...this.#field, peer, partition: this.#group.name }
    const before = world.noted(evidence, broker.number)
    const endMs = world.nowMs + forMs
    const end = this.#inEvent('fault', () => this.#options.nemesis.strike(field, kind, broker, strength))
    this.#playAll(meanwhile)
    this.#wait(endMs - world.nowMs)
    this.#until(`${fault} affects broker ${broker.number}`, () => world.noted(evidence, broker.number) > before)
    this.#inEvent('fault-over', end)
  }

  #move ({ moveTo, waits = true }: MoveStep): void {
    const replicas = moveTo.map(role => this.#brokerOf(role).number)
    this.#reassign(replicas)
    if (!waits) return
    this.#until(`the voters are ${replicas.join(' ')}`, () => {
      const { voters, outgoing } = this.#group.newestConfiguration()!.configuration
      return outgoing.length === 0 && String(voters.toSorted()) === String(replicas.toSorted())
    })
  }

  /** Makes the broker the preferred leader, and asks for its election. */
  #handOver (broker: SimBroker, waits = true): void {
    const { client } = this.#options
    this.#reassign([broker.number, ...this.#voters.filter(voter => voter !== broker.number)])
    const request = { electionType: 0, topics: [{ name: client.topic, partitions: [0] }], timeoutMs }
    let isOver = false
    const ask = (): void => {
      if (!isOver) {
        client.call(client.anyServer(), electLeaders, 2, request, () => {
          client.later(retryMs, ask)
        })
      }
    }
    ask()
    if (waits) this.#until(`broker ${broker.number} leads`, () => this.#leader === broker)
    isOver = true
  }

  #reassign (replicas: readonly number[]): void {
    const { client } = this.#options
    const request = { timeoutMs, topics: [{ name: client.topic, partitions: [{ index: 0, replicas }] }] }
    let isAccepted = false
    const ask = (): void => client.call(client.anyServer(), alterPartitionReassignments, 1, request, response => {
      const errorCode = response?.topics[0]?.partitions[0]?.errorCode
      isAccepted = response?.errorCode === ErrorCode.NONE && errorCode === ErrorCode.NONE
      if (!isAccepted) client.later(retryMs, ask)
    })
    ask()
    this.#until(`the replicas ${replicas.join(' ')} are accepted`, () => isAccepted)
  }

  /** In a cluster, a broker's number is that of its member. */
  get #voters (): readonly number[] {
    return this.#group.newestConfiguration()?.configuration.voters ?? []
  }

  /** The leader of the newest term, if it still runs and has committed an entry of its own, or needs none. */
  get #leader (): SimBroker | undefined {
    const { leaders, replicas, committed } = this.#group
    const term = Math.max(...leaders.keys())
    const broker = this.#field.brokers.find(({ number }) => number === leaders.get(term))
    const replica = broker === undefined ? undefined : replicas.get(broker.number)
    const leads = replica?.role === 'leader' && broker!.accept !== undefined &&
      (committed.at(-1)?.term === term || replica.hasInherited)
    return leads ? broker : undefined
  }

  #brokerOf (role: Role): SimBroker {
    const { brokers } = this.#field
    if (role === 'leader' || role === 'follower') this.#until('there is a leader', () => this.#leader !== undefined)
    const broker = role === 'leader'
      ? this.#leader
      : role === 'follower'
      ? brokers.find(broker => broker !== this.#leader && this.#voters.includes(broker.number))
      : this.#cast.get(role)
    if (broker === undefined) throw new Error(`no broker has the role "${role}"`)
    return broker
  }

  /** Faults act within an event, so that the promises which they start are settled. */
  #inEvent<T> (name: string, work: () => T): T {
    const results: T[] = []
    this.#field.world.plan(0, name, undefined, () => {
      results.push(work())
    })
    this.#until(name, () => results.length > 0)
    return results[0]!
  }

  #wait (ms: number): void {
    const { world } = this.#field
    if (ms > 0) world.run(world.nowMs + ms)
  }

  #until (what: string, holds: () => boolean): void {
    const { world } = this.#field
    if (!holds()) world.run(world.nowMs + stepMsMax, holds)
    if (holds()) return
    world.violate('ScriptPlayed', `the script waited ${stepMsMax} ms in vain until ${what}`)
    world.run(world.nowMs)
  }
}
