/**
 * Measures how long records wait for a consumer that has also read the record before. The wait begins when the record
 * is acknowledged and the handler of its predecessor has ended, which a slow handler reports as `done PARTITION`.
 */
import assert from 'node:assert/strict'
import type { History } from '../groups/history-file.ts'
import { GroupHistory } from '../groups/history.ts'

export const pauseMsMax = 1000

export class PauseHistory implements History {
  readonly group = new GroupHistory()
  /** When the records with each number were acknowledged. */
  readonly sentAtMs: number[] = []
  /** The longest waits in partitions that stayed, and in those that were revoked and came straight back. */
  readonly longestMs = { stayed: 0, returned: 0 }
  readonly #last = new Map<number, { consumer: string, atMs: number, kind: 'stayed' | 'returned' }>()

  add (consumer: string, event: string, args: readonly string[], atMs: number): void {
    const [partition, number] = args.map(Number) as [number, number]
    const last = this.#last.get(partition)
    if (event !== 'done') this.group.add(consumer, event, args)
    else assert.equal(this.group.owners.get(partition), consumer, 'a partition moved while its handler ran')
    if (event === 'assigned' && last?.consumer !== consumer) this.#last.delete(partition)
    if (event === 'revoked' && last !== undefined) last.kind = 'returned'
    if (event === 'read' && last !== undefined) {
      const waitMs = atMs - Math.max(last.atMs, this.sentAtMs[number] ?? atMs)
      if (waitMs >= pauseMsMax) console.log(`${consumer} read partition ${partition} ${waitMs} ms late, at ${atMs}`)
      this.longestMs[last.kind] = Math.max(this.longestMs[last.kind], waitMs)
    }
    if (event === 'read' || event === 'done') this.#last.set(partition, { consumer, atMs, kind: 'stayed' })
  }
}
