/**
 * Sends delayed messages to a partition that also has transactions.
 *
 * BodyThere: a restored cluster has delivered, or still delivers, each delayed message that was acknowledged
 * before the cut.
 */
import type { Connect, Pipeline, RestoredCluster } from './pipeline.ts'

const delayMsMax = 600
/** A broker's clock may have been ahead when it computed the due time. */
const lateMsMax = 30_000
/** Replication may then send the entry of a delivery apart from its batch, so that a cut can fall between them. */
const valueBytes = 250

export class Reminders implements Pipeline {
  readonly #all: Array<{ readonly text: string, readonly storedMs: number }> = []

  async work (connect: Connect, pauseMs: number): Promise<never> {
    const caller = connect('reminders')
    for (;;) {
      const text = `reminder ${this.#all.length}`.padEnd(valueBytes)
      await caller.write(0, text, [{ key: 'ringmq-delay-ms', value: String(caller.client.below(delayMsMax)) }])
      this.#all.push({ text, storedMs: caller.nowMs })
      await caller.pause(2 * pauseMs)
    }
  }

  async check ({ connect, cutMs, violate, count }: RestoredCluster): Promise<void> {
    const caller = connect('reminders')
    const expected = new Set(this.#all.filter(({ storedMs }) => storedMs < cutMs).map(({ text }) => text))
    for (const untilMs = caller.nowMs + lateMsMax;; await caller.pause(delayMsMax)) {
      const [missing] = expected.difference(new Set(await caller.readAll(0)))
      if (missing === undefined) return count('deliveries-checked', expected.size)
      if (caller.nowMs > untilMs) return violate('BodyThere', `${missing.trim()} is never delivered`)
    }
  }
}
