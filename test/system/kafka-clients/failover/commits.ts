/**
 * Commits offsets of many groups one after the other, without members, and looks each time whether the one before is
 * still there.
 */
import type { ClusterClient } from '../../../support/cluster-client.ts'
import { committedOffsets, commitOffset } from '../../cluster/group-offsets.ts'

/** Enough for each partition of `__consumer_offsets` to have some. */
const groupsCount = 40

export class Commits {
  readonly #client: ClusterClient
  readonly #topic: string
  /** The newest acknowledged offset of each group. */
  readonly #acknowledged = Array<number>(groupsCount).fill(-1)
  readonly #done: Promise<void>
  #count = 0
  #stopping = false

  constructor (client: ClusterClient, topic: string) {
    this.#client = client
    this.#topic = topic
    this.#done = this.#run()
    this.#done.catch(() => {})
  }

  /**
   * Resolves when each group has been looked at once more. @throws when one has lost what was acknowledged, or has no
   * coordinator
   */
  async goOn (): Promise<void> {
    const end = this.#count + groupsCount + 1
    while (this.#count < end) await Promise.race([this.#done, new Promise(resolve => setTimeout(resolve, 50))])
  }

  async stop (): Promise<void> {
    this.#stopping = true
    await this.#done.catch(() => {})
  }

  async #run (): Promise<void> {
    for (; !this.#stopping; this.#count++) {
      const index = this.#count % groupsCount
      const groupId = `without-members-${index}`
      const found = (await committedOffsets(this.#client, groupId, this.#topic, [0])).get(0)!
      if (found !== this.#acknowledged[index]) {
        throw new Error(`${groupId} has ${found}, acknowledged was ${this.#acknowledged[index]}`)
      }
      await commitOffset(this.#client, groupId, this.#topic, 0, this.#count)
      this.#acknowledged[index] = this.#count
    }
  }
}
