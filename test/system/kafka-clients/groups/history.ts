/**
 * Judges a consumer group by its members' events. The records of each partition are numbered from 0.
 *
 *   assigned|revoked|lost PARTITION   a rebalance callback ran
 *   read PARTITION NUMBER             the application received a record
 *   read-late PARTITION NUMBER        @platformatic/kafka passed on a record that it fetched before a revocation
 *   recreated                         the application replaced its consumer after an error
 *   closed                            the consumer has ended
 *   killed                            the trial killed this broker
 */
import assert from 'node:assert/strict'
import type { History } from './history-file.ts'

export class GroupHistory implements History {
  readonly counts = { assignments: 0, records: 0, repeats: 0, 'partitions lost': 0, 'consumers recreated': 0 }
  readonly owners = new Map<number, string>()
  /** The consumers that have read a record. */
  readonly readers = new Set<string>()
  /** The number of each partition's first unread record. */
  readonly #next: number[] = []

  add (consumer: string, event: string, args: readonly string[]): void {
    const [partition, number] = args.map(Number) as [number, number]
    const owner = this.owners.get(partition)
    switch (event) {
      case 'assigned':
        assert.ok(owner === undefined || owner === consumer, `two owners: ${owner} still has partition ${partition}`)
        this.owners.set(partition, consumer)
        this.counts.assignments++
        break
      case 'revoked':
      case 'lost':
        if (owner === consumer) this.owners.delete(partition)
        if (event === 'lost') this.counts['partitions lost']++
        break
      case 'read':
        assert.ok(owner === consumer, `${consumer} does not own partition ${partition}`)
        this.readers.add(consumer)
        this.#read(partition, number)
        break
      case 'read-late':
        this.#read(partition, number)
        break
      case 'recreated':
        this.counts['consumers recreated']++
        break
      case 'closed':
        for (const [partition, owner] of this.owners) if (owner === consumer) this.owners.delete(partition)
        break
      default:
        assert.equal(event, 'killed', `unknown event ${event}`)
    }
  }

  /** @throws unless the group has read this many records of each partition */
  assertRead (counts: readonly number[]): void {
    for (const [partition, count] of counts.entries()) {
      const next = this.#next[partition] ?? 0
      assert.ok(
        next >= count,
        `record ${next} of partition ${partition} is unread; owner: ${this.owners.get(partition)}`
      )
    }
  }

  #read (partition: number, number: number): void {
    const next = this.#next[partition] ?? 0
    assert.ok(number <= next, `record ${next} of partition ${partition} was skipped`)
    this.#next[partition] = Math.max(next, number + 1)
    this.counts[number < next ? 'repeats' : 'records']++
  }
}
