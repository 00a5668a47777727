/** A write that is acknowledged to its client is committed by then: the very batch, at the very offset. */
import { crcOf, maxTimestampOf, setMaxTimestamp } from '../../../src/protocol/record/record-batch.ts'
import { type Entry, entryAt, type GroupView } from '../group-view.ts'
import type { Acknowledged, Invariant, Violate } from '../invariant.ts'

/** A leader raises the header's timestamp if the producer seems to share the stale clock of its machine. */
function isStoredAs (sent: Uint8Array, { crc, maxTimestamp = -1 }: Entry): boolean {
  if (maxTimestamp <= maxTimestampOf(sent, 0)) return crc === crcOf(sent, 0)
  const raised = Uint8Array.from(sent)
  setMaxTimestamp(raised, 0, maxTimestamp)
  return crc === crcOf(raised, 0)
}

export class AcknowledgedIsCommitted implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  acknowledged (group: GroupView, { baseOffset, bytes }: Acknowledged): void {
    const entry = entryAt(group.committed, baseOffset)
    if (entry === undefined) {
      this.#violate(
        'AcknowledgedIsCommitted',
        `${group.name}: a batch at offset ${baseOffset} is acknowledged, and nobody has committed it`
      )
    } else if (entry.base !== baseOffset || !isStoredAs(bytes, entry)) {
      this.#violate(
        'AcknowledgedIsCommitted',
        `${group.name}: a batch is acknowledged at offset ${baseOffset}, where another one was committed`
      )
    }
  }
}
