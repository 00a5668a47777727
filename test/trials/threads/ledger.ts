/**
 * What the trial has sent, and the comparison with what one recipient gets. A value names its stream, in which order
 * is promised, and its number there. Its filling repeats that name, so that bytes of another message show.
 */

interface Sent {
  readonly stream: string
  readonly number: number
  readonly bytes: number
  readonly dueMs: number
  readonly isAborted: boolean
}

const faultsMax = 20

export class Ledger {
  readonly sent = new Map<string, Sent>()
  /** The number of values that every recipient must get. */
  owed = 0

  /** Returns the next value of a stream. */
  next (stream: string, { bytes = 100, dueMs = 0, isAborted = false } = {}): Buffer {
    const number = this.sent.size
    const name = `${stream}#${number};`
    this.sent.set(name, { stream, number, bytes, dueMs, isAborted })
    if (!isAborted) this.owed++
    return Buffer.alloc(bytes, name)
  }
}

/** A consumer group, or the workers of a tube. */
export class Recipient {
  readonly #ledger: Ledger
  readonly #received = new Set<string>()
  readonly #lastOfStream = new Map<string, number>()
  readonly #faults: string[] = []

  constructor (ledger: Ledger) {
    this.#ledger = ledger
  }

  get count (): number {
    return this.#received.size
  }

  get hasAll (): boolean {
    return this.count === this.#ledger.owed
  }

  /** The first faults, for which whatever has not arrived yet counts as lost. */
  get faults (): string[] {
    const lost = this.#ledger.sent.entries().filter(([name, sent]) => !sent.isAborted && !this.#received.has(name))
    return [...this.#faults, ...lost.take(faultsMax).map(([name]) => `lost: ${name}`)]
  }

  receive (value: Buffer, deliveredMs: number): void {
    const name = value.toString('latin1', 0, value.indexOf(';') + 1)
    const fault = this.#judge(name, value, deliveredMs)
    if (fault !== undefined && this.#faults.length < faultsMax) this.#faults.push(`${fault}: ${name}`)
  }

  #judge (name: string, value: Buffer, deliveredMs: number): string | undefined {
    const sent = this.#ledger.sent.get(name)
    if (sent === undefined) return 'never sent'
    if (sent.isAborted) return 'visible though aborted'
    if (this.#received.has(name)) return 'doubled'
    this.#received.add(name)
    if (sent.number < (this.#lastOfStream.get(sent.stream) ?? 0)) return 'reordered'
    this.#lastOfStream.set(sent.stream, sent.number)
    if (deliveredMs < sent.dueMs) return 'early'
    return value.equals(Buffer.alloc(sent.bytes, name)) ? undefined : 'damaged'
  }
}
