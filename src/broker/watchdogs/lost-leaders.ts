/** Logs partitions that lose their leader. The lines are aggregated, because thousands can lose it at once. */
import type { Logger } from '../../base/logging/logger.ts'
import { lostMajorityAdvice } from '../../protocol/domain/refusal-texts.ts'

const namesMax = 10

export class LostLeaders {
  readonly #logger: Logger
  #lost: string[] = []
  /** The number of leaderless partitions that was last logged. */
  #leaderless = 0
  #wereAllLed = true

  constructor (logger: Logger) {
    this.#logger = logger
  }

  /** Records that this broker no longer leads the partition. */
  lost (partition: string): void {
    this.#lost.push(partition)
  }

  /** Logs the partitions that were recorded since the last call. */
  writeLost (): void {
    if (this.#lost.length === 0) return
    const { length: count } = this.#lost
    this.#logger.info(
      { count, partitions: this.#lost.slice(0, namesMax) },
      'this broker no longer leads some partitions'
    )
    this.#lost = []
  }

  /**
   * Logs how many partitions of this broker have no leader, if that number has changed. It warns only if the previous
   * call found some too, because a new partition is briefly leaderless during its first election.
   * @param lacksMajority  whether the broker is in a cluster and knows no active controller
   */
  writeLeaderless (count: number, lacksMajority = false): void {
    const wereAllLed = this.#wereAllLed
    this.#wereAllLed = count === 0
    if (wereAllLed || count === this.#leaderless) return
    if (count > 0) {
      this.#logger.warn(
        { count, ...lacksMajority && { advice: lostMajorityAdvice } },
        'partitions of this broker have no leader'
      )
    } else this.#logger.info({}, 'all partitions of this broker have a leader')
    this.#leaderless = count
  }
}
