/** Room for batches that wait for the coordinator of their transaction, of all partitions of a thread: a coordinator that is away must not stop other producers. */
const countMax = 1000

export class JoinCapacity {
  readonly #bytesMax: number
  #bytes = 0
  #count = 0

  constructor (bytesMax: number) {
    this.#bytesMax = bytesMax
  }

  /** One batch may always wait, however large it is. @returns false: there is no room */
  take (bytes: number): boolean {
    if (this.#count > 0 && (this.#count >= countMax || this.#bytes + bytes > this.#bytesMax)) return false
    this.#count++
    this.#bytes += bytes
    return true
  }

  release (bytes: number): void {
    this.#count--
    this.#bytes -= bytes
  }
}
