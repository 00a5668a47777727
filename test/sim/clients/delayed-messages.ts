/**
 * All messages that the clients of one topic with delays have made, in the order of their numbers, and which one an
 * offset belongs to.
 */
import type { DelayedMessage } from '../delayed-observations.ts'

export class DelayedMessages {
  readonly all: DelayedMessage[] = []
  /** By partition. */
  readonly #byOffset: ReadonlyArray<Map<number, DelayedMessage>>
  readonly #cluster: string
  /** Partitions whose old files may go, and with them how messages ended. */
  readonly #forgetful = new Set<number>()

  /** @param expire  retention removes what is old */
  constructor (cluster: string, partitions: number, expire: boolean) {
    this.#cluster = cluster
    if (expire) { for (let partition = 0; partition < partitions; partition++) this.#forgetful.add(partition) }
    this.#byOffset = Array.from({ length: partitions }, () => new Map())
  }

  placeOf (partition: number): string {
    return `${this.#cluster}/${partition}`
  }

  /** What has ended in a partition may be forgotten. */
  mayForget (partition: number): boolean {
    return this.#forgetful.has(partition)
  }

  /** Records of a partition are deleted. */
  deletes (partition: number): void {
    this.#forgetful.add(partition)
  }

  add (partition: number, { isDelayed, ownId }: Pick<DelayedMessage, 'isDelayed' | 'ownId'>): DelayedMessage {
    const message: DelayedMessage = {
      number: this.all.length,
      place: this.placeOf(partition),
      isDelayed,
      ownId,
      isStored: undefined,
      storedMs: Infinity,
      offset: -1
    }
    this.all.push(message)
    return message
  }

  stored (partition: number, message: DelayedMessage, offset: number, nowMs: number): void {
    message.isStored = true
    message.storedMs = Math.min(message.storedMs, nowMs)
    if (offset === -1) return
    message.offset = offset
    this.#byOffset[partition]!.set(offset, message)
  }

  /** Undefined: its producer was not told that it has this offset. */
  at (partition: number, offset: number): DelayedMessage | undefined {
    return this.#byOffset[partition]!.get(offset)
  }

  /** Those that a client can name by an offset. */
  storedIn (partition: number): DelayedMessage[] {
    return [...this.#byOffset[partition]!.values()]
  }
}
