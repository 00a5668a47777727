import t from 'tap'
import { BatchBuilder } from '../../../src/client/producer/batch-builder.ts'
import { ProducerSequence } from '../../../src/client/producer/producer-sequence.ts'
import { Codec } from '../../../src/protocol/record/compression.ts'

/** The producer id, epoch and base sequence in the header of the next batch. */
function stamped (sequence: ProducerSequence): number[] {
  const builder = new BatchBuilder(1000)
  builder.append(null, 'a lamp', 0)
  const batch = sequence.stamp(builder, Codec.none)
  return [Number(batch.readBigInt64BE(43)), batch.readInt16BE(51), batch.readInt32BE(53)]
}

t.test('sequence numbers are taken by advance, and wrap to 0', async t => {
  const sequence = new ProducerSequence({ producerId: 7, epoch: 2 })
  t.same([stamped(sequence), stamped(sequence)], [[7, 2, 0], [7, 2, 0]])
  sequence.advance(2 ** 31 - 1)
  t.same(stamped(sequence), [7, 2, 2 ** 31 - 1])
  sequence.advance(3)
  t.same(stamped(sequence), [7, 2, 2])
})

t.test('a new epoch restarts at 0, and the last epoch ends the producer id', async t => {
  const sequence = new ProducerSequence({ producerId: 7, epoch: 32_766 })
  sequence.advance(5)
  sequence.bumpEpoch()
  t.same(stamped(sequence), [7, 32_767, 0])
  sequence.advance(5)
  sequence.bumpEpoch()
  t.same([sequence.producer, sequence.next], [undefined, 0])
  t.same(stamped(sequence), [-1, -1, -1])
})
