/**
 * Warns when one key holds up all other keys of its partition. A consumer runs only so far ahead of an unfinished
 * message, so a program that orders by key would otherwise stand still without a visible reason.
 */
import { shown } from '../errors/error.ts'
import { warn } from '../warnings.ts'
import type { TrackedMessage } from './offset-progress.ts'

export const stallCheckMs = 500
/** With a backlog, partitions pause all the time. A message that has not failed counts only after this many checks. */
const slowChecks = 20

export class StalledKeys {
  /** The number of earlier checks that have found each message at the head of a paused partition. */
  #checks = new Map<TrackedMessage, number>()
  readonly #failed = new WeakSet<TrackedMessage>()
  /** The subject of each partition's last warning, which is not repeated. */
  readonly #warned = new Map<string, string>()

  failed (tracked: TrackedMessage): void {
    this.#failed.add(tracked)
  }

  /**
   * @param heads  the first unfinished message of each paused partition
   * @param hasIdleWorkers  whether the consumer could process more messages if it had any
   */
  check (heads: readonly TrackedMessage[], hasIdleWorkers: boolean): void {
    this.#checks = new Map(heads.map(head => [head, (this.#checks.get(head) ?? -1) + 1]))
    for (const [head, checks] of this.#checks) {
      if (checks > 0 && this.#failed.has(head)) this.#warn(head, 'keeps failing')
      else if (checks >= slowChecks && hasIdleWorkers) this.#warn(head, 'is still running')
    }
  }

  #warn ({ partition: { name }, message: { topic, partition, offset, key } }: TrackedMessage, reason: string): void {
    const subject = key === null ? 'a message without a key' : `the key ${shown(String(key))}`
    if (this.#warned.get(name) === subject) return
    this.#warned.set(name, subject)
    warn(
      `${subject} holds up all other keys in partition ${partition} of ${topic}: the handler ${reason} at offset ` +
        `${offset}, and the consumer reads only about maxMessages ahead of it; ` +
        'a retrying consumer moves failed messages aside'
    )
  }
}
