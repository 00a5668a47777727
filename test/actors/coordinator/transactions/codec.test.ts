/** The messages of a transaction come out of a ring, which is shared memory, as they went in. */
import t from 'tap'
import { transactionCodecs } from '../../../../src/actors/coordinator/transactions/codec.ts'
import { memoryOf } from '../../../../src/runtime/rings/ring.ts'

const request = { replyTo: 7, correlation: 0xfffffffe }
const identity = { producerId: 2 ** 53 - 1, epoch: 32_767 }
const producer = { ...request, ...identity, transactionalId: 'Grüße €', connection: 1234.5678 }
const topics = [['a'.repeat(32), [0, 2 ** 31 - 1]], ['b'.repeat(32), [5]]]
const marker = { ...identity, number: 2 ** 40, isCommit: true, coordinatorTerm: 9 }
const messages = [
  { kind: 'join-transaction', ...producer, topics, adds: true, waitMs: 3999.5 },
  { kind: 'join-transaction', ...producer, topics: [], adds: false, waitMs: 0 },
  { kind: 'transaction-joined', correlation: 1, errorCode: -1, number: 2 ** 40, missing: topics },
  { kind: 'end-transaction', ...producer, isCommit: true, raisesEpoch: false },
  { kind: 'end-transaction', ...producer, isCommit: false, raisesEpoch: true },
  { kind: 'transaction-decided', correlation: 1, errorCode: 90, producerId: -1, epoch: -1 },
  { kind: 'write-markers', ...request, markers: [marker, { ...marker, isCommit: false }] },
  { kind: 'markers-written', correlation: 1, errorCodes: [0, 19] }
]

for (const message of messages) {
  t.test(message.kind, async t => {
    const codec = transactionCodecs.find(({ kind }) => kind === message.kind)!
    const memory = memoryOf(new SharedArrayBuffer(1000))
    const length = codec.size(message)
    codec.write(message, memory, 8)
    memory.bytes.fill(0xaa, 8 + length)
    t.strictSame(codec.read(memory, 8, length), message)
  })
}
