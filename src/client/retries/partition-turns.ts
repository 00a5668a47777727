/**
 * Lets the other partitions of a retrying consumer, above all those of its retry topics, get past one with a backlog.
 *
 * The consumer takes a batch from its feed only when a worker is idle, and the feed delivers in the order of arrival.
 * So when the workers have been busy for a while, a *round* begins: the partitions that have work queued give way, and
 * the consumer takes a batch of each other one. The round ends when a worker is idle. While the consumer holds too
 * many bytes, only the retry topics take part.
 */
import { realTimers } from '../../base/host/real-timers.ts'

export interface TurnTaker<Partition> {
  /** Whether every worker is busy, and further messages may be queued. */
  readonly isBusy: () => boolean
  readonly withWork: () => Partition[]
  /** The size of all that is fetched or queued. */
  readonly heldBytes: () => number
  /** The part of `heldBytes` that is from retry topics. */
  readonly retryBytes: () => number
  readonly hasQueuedRetries: () => boolean
  readonly restrictToRetries: (isOn: boolean) => void
  /** Is called with the partitions that have begun or ceased to give way. */
  readonly onChange: (partitions: Iterable<Partition>) => void
}

const tickMs = 250
/** A consumer that keeps up has no rounds, because pausing a partition delays its next fetch. */
const ticksBeforeRound = 2
/** A partition that gives way keeps what was fetched, outside the feed's own limit. Tests lower these bounds. */
export const roundBytesMax = { all: 96 * 2 ** 20, retries: 32 * 2 ** 20 }

export class PartitionTurns<Partition> {
  readonly #taker: TurnTaker<Partition>
  readonly #timer = realTimers.setInterval(() => this.#tick(), tickMs).unref()
  /** Undefined between rounds. */
  #givingWay: Set<Partition> | undefined
  #ticks = 0
  #isAtBound = false
  #hasRoom = true

  /** Must be followed by {@link close}. */
  constructor (taker: TurnTaker<Partition>) {
    this.#taker = taker
  }

  get isInRound (): boolean {
    return this.#givingWay !== undefined
  }

  /** Whether the consumer should take a batch although no worker is idle. */
  get takesMore (): boolean {
    return this.isInRound && this.#hasRoom && this.#taker.isBusy()
  }

  givesWay (partition: Partition): boolean {
    return this.#givingWay?.has(partition) === true
  }

  /** Notes a batch whose first handlers have started. Fast handlers are never busy at a tick, but they are now. */
  took (partitions: readonly Partition[], isFull: boolean): void {
    if (this.#givingWay !== undefined) {
      for (const partition of partitions) this.#givingWay.add(partition)
      this.#report(partitions)
    } else if (isFull) this.#review()
    else this.#ticks = 0
  }

  endRound (): void {
    if (!this.isInRound) return
    this.#ticks = 0
    this.#change(undefined)
  }

  close (): void {
    realTimers.clearInterval(this.#timer)
  }

  #tick (): void {
    this.#ticks++
    this.#review()
  }

  #review (): void {
    if (this.#ticks >= ticksBeforeRound && this.#taker.isBusy()) this.#change(new Set(this.#taker.withWork()))
  }

  #change (givingWay: Set<Partition> | undefined): void {
    const changed = new Set(this.#givingWay).symmetricDifference(new Set(givingWay))
    this.#givingWay = givingWay
    this.#report(changed)
  }

  #report (changed: Iterable<Partition>): void {
    const taker = this.#taker
    const isAtBound = this.isInRound && taker.heldBytes() >= roundBytesMax.all
    // The restriction is separate from pauses, so that its end resumes nothing that the program has paused.
    if (isAtBound !== this.#isAtBound) taker.restrictToRetries(isAtBound)
    this.#isAtBound = isAtBound
    // Fetched retries may fill their bound alone, and then only taking them makes room.
    this.#hasRoom = !isAtBound || taker.retryBytes() < roundBytesMax.retries || !taker.hasQueuedRetries()
    taker.onChange(changed)
  }
}
