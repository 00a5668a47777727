/** A simple model of committed offsets, which keeps the whole history of each partition in log order. */
import type { GroupEntry, SavedOffset } from '../../../../src/actors/coordinator/groups/group-entry.ts'

interface Said {
  /** Group, topic and partition. */
  readonly key: string
  readonly offset: SavedOffset
  /** Undefined: it was committed without a transaction. */
  readonly transaction: { readonly producerId: number, readonly number: number } | undefined
  state: 'pending' | 'committed' | 'aborted'
}

export class OffsetsModel {
  #said: Said[] = []
  /** By producer: the number of its open transaction, and of the last one that has ended. */
  readonly #open = new Map<number, number>()
  readonly #ended = new Map<number, number>()

  apply (entry: GroupEntry): void {
    switch (entry.kind) {
      case 'offsets':
        this.#say(entry, undefined)
        break
      case 'offsets-pending': {
        const { producerId, number } = entry
        if (number <= (this.#ended.get(producerId) ?? 0) || number < (this.#open.get(producerId) ?? 0)) break
        this.#open.set(producerId, number)
        for (const said of this.#pendingOf(producerId)) if (said.transaction!.number < number) said.state = 'aborted'
        this.#say(entry, { producerId, number })
        break
      }
      case 'offsets-ended': {
        const { producerId, number, isCommit } = entry
        if (number <= (this.#ended.get(producerId) ?? 0)) break
        this.#ended.set(producerId, number)
        for (const said of this.#pendingOf(producerId)) {
          if (said.transaction!.number === number) said.state = isCommit ? 'committed' : 'aborted'
          else if (said.transaction!.number < number) said.state = 'aborted'
        }
        break
      }
      case 'offsets-gone':
        this.#forget(
          entry.topics.flatMap(([topic, partitions]) =>
            partitions.map(partition => `${entry.id} ${topic}-${partition}`)
          )
        )
        break
      case 'gone':
        if (entry.at === null) {
          this.#forget(this.#said.filter(({ key }) => key.startsWith(`${entry.id} `)).map(({ key }) => key))
        }
        break
      case 'topic-gone':
        this.#said = this.#said.filter(({ key }) => !key.includes(` ${entry.id}-`))
        break
      default:
    }
  }

  /** As `group topic-partition=offset`, sorted. */
  get committed (): string[] {
    const newest = new Map(
      this.#said.filter(({ state }) => state === 'committed').map(({ key, offset }) => [key, offset[1]])
    )
    return Array.from(newest, ([key, offset]) => `${key}=${offset}`).toSorted()
  }

  /** The same of what waits for a transaction and may still count, without the offset: the newest of each producer. */
  get staged (): string[] {
    const staged = this.#said.filter((said, index) => said.state === 'pending' && index > this.#lastCommitted(said.key))
    return [...new Set(staged.map(({ key, transaction }) => `${key} of ${transaction!.producerId}`))].toSorted()
  }

  #say (
    { id, topics }: Extract<GroupEntry, { kind: 'offsets' | 'offsets-pending' }>,
    transaction: Said['transaction']
  ): void {
    const state = transaction === undefined ? 'committed' : 'pending'
    for (const [topic, offsets] of topics) {
      for (const offset of offsets) this.#said.push({ key: `${id} ${topic}-${offset[0]}`, offset, transaction, state })
    }
  }

  /** What is committed there goes, and all that it had outdated. */
  #forget (keys: readonly string[]): void {
    for (const key of new Set(keys)) {
      const last = this.#lastCommitted(key)
      this.#said = this.#said.filter((said, index) => said.key !== key || index > last)
    }
  }

  #lastCommitted (key: string): number {
    return this.#said.findLastIndex(said => said.key === key && said.state === 'committed')
  }

  #pendingOf (producerId: number): Said[] {
    return this.#said.filter(({ state, transaction }) => state === 'pending' && transaction?.producerId === producerId)
  }
}
