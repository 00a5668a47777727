/**
 * What a cluster lives through after its clients have left. All that they wrote expires, but for some delayed messages.
 *
 * ```
 *  stop -> a week passes -> start -> logs come to rest, and are small -> stop, start -> it serves clients
 *       -> the clocks step ahead -> a minute passes -> it serves clients on time
 * ```
 */
import { jobsTopic } from '../../src/protocol/domain/internal-topics.ts'
import { askForIdentity, askForOffsets, type Errand, putAndReserve, writeAndRead } from './clients/returner.ts'
import type { SimClient } from './clients/sim-client.ts'
import { retentionCheckMs } from './tuning.ts'
import type { SimBroker } from './sim-broker.ts'
import type { Shape } from './swarm.ts'
import type { Watch } from './watch.ts'
import type { World } from './world.ts'

export interface IdleWeekOptions {
  readonly world: World
  readonly shape: Shape
  readonly brokers: readonly SimBroker[]
  readonly watch: Watch
  /** Returns a new client of the first cluster. Its topic is the main one by default. */
  readonly client: (role: string, topic?: string) => SimClient
  readonly delaysTopic: string
}

/** More than the default retention. */
const idleMs = 8 * 86_400_000
/** Longer than one cycle of the shortest retention, in which a segment expires, is closed and is removed. */
const quietMs = 4 * retentionCheckMs
const restMsMax = 8 * quietMs
const stopMsMax = 30_000
const serveMsMax = 15_000
const stepMs = 600_000
/** A broker doubts a step of its clock for a minute. */
const afterStepMs = 65_000

export class IdleWeek {
  readonly #options: IdleWeekOptions
  readonly #world: World
  #visits = 0

  constructor (options: IdleWeekOptions) {
    this.#options = options
    this.#world = options.world
  }

  /** @throws Violation */
  pass (): void {
    const { brokers, shape, watch } = this.#options
    this.#stopAll()
    this.#world.note('week-passes', 0, () => '')
    for (const { clock } of brokers) clock.jump(idleMs)
    for (const broker of brokers) broker.configure({ logClockJumpWaitMs: retentionCheckMs })
    this.#startAll()
    this.#rest()
    watch.rest('partitions')
    this.#stopAll()
    this.#startAll()
    // A running coordinator notices only after minutes that its state has shrunk, and a new one at once.
    if ((shape.groups ?? shape.transactions) !== undefined) {
      this.#rest()
      watch.rest('coordinators')
    }
    this.#visit('after an idle week and a restart')
    if (shape.delays === undefined && shape.jobs === undefined) return
    for (const { clock } of brokers) clock.jump(stepMs)
    this.#world.run(this.#world.nowMs + afterStepMs)
    this.#visit('a minute after a step of the clocks')
  }

  #stopAll (): void {
    const { brokers } = this.#options
    this.#world.plan(0, 'stop-all', undefined, () => {
      for (const broker of brokers) broker.stop(() => {})
    })
    this.#await('Liveness', 'the brokers do not stop', stopMsMax, () => brokers.every(({ runs }) => !runs))
  }

  #startAll (): void {
    const { brokers } = this.#options
    for (const broker of brokers) broker.start()
    const allListen = (): boolean => brokers.every(({ accept }) => accept !== undefined)
    this.#await('Liveness', 'the brokers do not start', stopMsMax, allListen)
  }

  #rest (): void {
    const { world, watch } = this.#options
    const endMs = world.nowMs + restMsMax
    // A new leader appends an entry too, after which its log needs a few seconds to be trimmed.
    const changes = (): number => watch.writes + watch.elections
    let seen = changes()
    for (let sinceMs = world.nowMs; world.nowMs < sinceMs + quietMs;) {
      if (world.nowMs > endMs) world.violate('IdleWritesNothing', `logs still grow after ${restMsMax} idle ms`)
      world.run(world.nowMs + 1000)
      if (changes() !== seen) sinceMs = world.nowMs
      seen = changes()
    }
  }

  /** Uses each feature of the run once. */
  #visit (when: string): void {
    const { shape, brokers, client, delaysTopic } = this.#options
    const errands: Array<readonly [what: string, errand: Errand, topic?: string]> = [['a message', writeAndRead]]
    if (shape.delays !== undefined) errands.push(['a delayed message', writeAndRead, delaysTopic])
    if (shape.jobs !== undefined) errands.push(['a delayed job', putAndReserve, jobsTopic.name])
    if (shape.groups !== undefined) errands.push(['a fetch of offsets', askForOffsets])
    if (shape.transactions !== undefined) errands.push(['a transactional producer', askForIdentity])
    for (const [what, errand, topic] of errands) {
      let isDone = false
      errand(client(`returner-${this.#visits++}`, topic), brokers[0]!.clock.wallMs(), () => {
        isDone = true
      })
      this.#await('ServesAfterIdling', `${when}, ${what} is not served`, serveMsMax, () => isDone)
    }
  }

  #await (invariant: string, failure: string, withinMs: number, holds: () => boolean): void {
    const world = this.#world
    world.run(world.nowMs + withinMs, holds)
    if (!holds()) world.violate(invariant, `${failure} within ${withinMs} ms`)
    world.run(world.nowMs)
  }
}
