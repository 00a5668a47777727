/**
 * Warns when one key blocks all other keys of its partition. A consumer reads only a limited distance past an
 * unfinished message, so one slow key can stop the partition, and without a warning the user would not see why.
 */
import { shown } from '../errors/error.ts'
import { warn } from '../warnings.ts'
import type { TrackedMessage } from './offset-progress.ts'

export const stallCheckMs = 500
/** Warn only once a slow message has blocked its partition for this many checks, because short pauses are normal. */
const slowChecks = 20

export class StalledKeys {
  /** For each message that blocks a paused partition, the number of earlier checks that found it blocking too. */
  #checks = new Map<TrackedMessage, number>()
  readonly #failed = new WeakSet<TrackedMessage>()
  /** The key that each partition's last warning named, so that the same warning is not repeated. */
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
