/** Moves partitions between threads during a run's faults, and counts what became of the moves. */
import { Partition } from '../../../src/actors/partition/partition.ts'
import { Balancer } from '../../../src/broker/thread-balance/balancer.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { crashRequest, movePartitions } from '../faults/thread-faults.ts'
import type { Cluster } from '../health/cluster.ts'
import { override } from '../mutations/mutation.ts'
import { undoAll } from '../undo.ts'
import { Calm } from './calm.ts'

/** The longest time from the last fault to the end of the last move. */
const endMsMax = 15_000
/** In a calm run, a partition runs at least this long between two moves, so that their delays do not add up. */
const calmStayMs = 300

export class ThreadMoves {
  /** The moves by the role that they kept, and the runs of brokers that ended during one. */
  readonly counts = new Map<string, number>()
  readonly #cluster: Cluster
  readonly #addedMs = new WeakMap<object, number>()
  #calm: Calm | undefined
  #isOver = false

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Follows the partitions that the balancers know. @returns how to undo it */
  watch (): () => void {
    const { world } = this.#cluster
    const moves = this
    return undoAll(
      override(Balancer.prototype, 'add', add =>
        function (this: Balancer, partition, ...rest) {
          world.incarnation?.partitions.set(partition.id, partition)
          moves.#addedMs.set(partition, world.nowMs)
          add.call(this, partition, ...rest)
        }),
      override(Balancer.prototype, 'remove', remove =>
        function (this: Balancer, id) {
          world.incarnation?.partitions.delete(id)
          remove.call(this, id)
        }),
      override(Replica.prototype, 'exportState', exportState =>
        function (this: Replica) {
          const handover = exportState.call(this)
          moves.#count(handover === undefined ? 'moves-as-restarts' : `moves-of-${this.role}s`)
          return handover
        }),
      override(Partition.prototype, 'receive', receive =>
        function (this: Partition, message, out, now) {
          if (message.kind === crashRequest.kind) throw new Error('a simulated crash')
          receive.call(this, message, out, now)
        }),
      () => this.#calm?.end()
    )
  }

  start (): void {
    const { isCalm, movePauseMs } = this.#cluster.shape.threads!
    if (isCalm) this.#calm = new Calm(this.#cluster)
    if (movePauseMs < Infinity) this.#planRound()
  }

  /** Call it after the last fault. */
  stop (): void {
    this.#isOver = true
    this.#calm?.finish()
  }

  /** @throws Violation */
  finish (): void {
    const { world, brokers } = this.#cluster
    const haveEnded = (): boolean => brokers.every(({ incarnation }) => !incarnation?.moves)
    world.await('the moves between threads have ended', endMsMax, haveEnded)
    for (const { number } of brokers) this.#count('ends-during-moves', world.noted('end-during-move', number))
  }

  #planRound (): void {
    const { world, random, shape } = this.#cluster
    world.plan(2 * shape.threads!.movePauseMs * random.next(), 'fault', undefined, () => {
      if (this.#isOver) return
      this.#playRound()
      this.#planRound()
    })
  }

  /** Moves one partition on one broker or on all of them, or many partitions on one broker. */
  #playRound (): void {
    const field = this.#cluster
    const { world, brokers, random } = field
    const pick = <T>(items: readonly T[]): T | undefined => items[Math.floor(random.next() * items.length)]
    const broker = pick(brokers)!
    const movable = [...broker.incarnation?.partitions.values() ?? []].filter(partition => partition.canMove())
    const name = pick(movable)?.name
    const kind = pick(['one', 'one', 'replicas', 'replicas', 'some', 'all'])
    for (const one of kind === 'replicas' ? brokers : [broker]) {
      world.plan(
        kind === 'replicas' ? 20 * random.next() ** 3 : 0,
        'fault',
        undefined,
        () =>
          movePartitions(field, one, partition => {
            const isEarly = this.#calm !== undefined && (world.nowMs < this.#addedMs.get(partition)! + calmStayMs ||
              !this.#addedMs.has(partition))
            if (isEarly) return false
            const isChosen = kind === 'all' || (kind === 'some' ? random.next() < 0.5 : partition.name === name)
            if (isChosen) this.#addedMs.delete(partition)
            return isChosen
          })
      )
    }
  }

  #count (name: string, more = 1): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + more)
  }
}
