/**
 * What clients know of their delayed messages, and what readers got: each stored message once and not early, a
 * cancelled one never, and every answer about a message the same. A message is known by its number, which is in its
 * value.
 */

export type Ending = 'delivered' | 'cancelled'

export interface Message {
  readonly number: number
  readonly dueMs: number
  /** Undefined: nobody knows whether it is stored. */
  id: string | undefined
  /** How it ended, as the cluster has said; undefined: it has not said so. */
  ending: Ending | undefined
  /** Where it was delivered, as the cluster has said. */
  offset: number | undefined
}

export interface Read {
  readonly number: number
  readonly partition: number
  readonly offset: number
  /** Of the record: when it was delivered. */
  readonly timestampMs: number
  /** When the reader had it. */
  readonly atMs: number
}

const examplesMax = 5

export class DelayedHistory {
  readonly messages: Message[] = []
  /** Answers that do not agree with each other. */
  readonly #contradictions: string[] = []

  /** A message is about to be sent. */
  send (dueMs: number): Message {
    const message: Message = {
      number: this.messages.length,
      dueMs,
      id: undefined,
      ending: undefined,
      offset: undefined
    }
    this.messages.push(message)
    return message
  }

  get stored (): number {
    return this.messages.filter(({ id }) => id !== undefined).length
  }

  /** The cluster has said how a message ended. */
  told (message: Message, state: string, offset: number | null): void {
    const { number, ending } = message
    if (ending === undefined && (state === 'delivered' || state === 'cancelled')) {
      message.ending = state
      message.offset = offset ?? undefined
    } else if (ending !== state || message.offset !== (offset ?? undefined)) {
      this.#contradictions.push(
        `message ${number} is ${state} (${offset}), and was ${
          ending ?? 'never said to have ended'
        } (${message.offset}) before`
      )
    }
  }

  /**
   * Returns what is wrong, a line for each kind with the first examples; nothing if all is well.
   * @param reads  everything that one reader got, to the end of the topic
   */
  problems (reads: readonly Read[]): string[] {
    const found = new Map<string, string[]>()
    const add = (kind: string, example: string): void => {
      const examples = found.get(kind)
      if (examples === undefined) found.set(kind, [example])
      else examples.push(example)
    }
    const places = new Map<number, Read>()
    for (const read of reads) {
      const { number, partition, offset, timestampMs, atMs } = read
      const message = this.messages[number]
      const what = `${number} at ${partition}/${offset}`
      const earlier = places.get(number)
      places.set(number, read)
      if (message === undefined) {
        add('never sent', what)
        continue
      }
      if (earlier !== undefined) add('doubled', `${what} and ${earlier.partition}/${earlier.offset}`)
      if (timestampMs < message.dueMs || atMs < message.dueMs) {
        add('early', `${what} by ${message.dueMs - Math.min(timestampMs, atMs)} ms`)
      }
      if (message.ending === 'cancelled') add('read though cancelled', what)
      else if (message.offset !== undefined && message.offset !== offset) {
        add('delivered elsewhere than the cluster said', `${what}, not ${message.offset}`)
      }
    }
    for (const { number, id, ending, dueMs } of this.messages) {
      if (id !== undefined && ending !== 'cancelled' && !places.has(number)) {
        add(
          'lost',
          `${number} (${id}, due ${new Date(dueMs).toISOString()}${
            ending === undefined ? '' : `, said to be ${ending}`
          })`
        )
      }
    }
    if (this.#contradictions.length > 0) found.set('contradictory answers', this.#contradictions)
    return [...found].map(([kind, examples]) =>
      `${kind}: ${examples.length}, such as ${examples.slice(0, examplesMax).join('; ')}`
    )
  }
}
