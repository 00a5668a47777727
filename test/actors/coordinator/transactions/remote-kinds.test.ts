/** The messages between participants and coordinators on different brokers are validated field by field. */
import t from 'tap'
import { remoteKinds } from '../../../../src/broker/reactor/remote-kinds.ts'

const topic = 'a'.repeat(32)
const identity = { producerId: 5, epoch: 32_767 }
const isValid = (message: { kind: string }): boolean => remoteKinds.get(message.kind)!.isValid(message)

const cases: Array<[valid: { kind: string, [field: string]: unknown }, wrong: object[]]> = [
  [
    {
      kind: 'join-transaction',
      ...identity,
      transactionalId: 't',
      connection: 0,
      topics: [[topic, [0, 2 ** 31 - 1]]],
      adds: true,
      waitMs: 0.5
    },
    [
      { epoch: 32_768 },
      { transactionalId: '' },
      { transactionalId: ['t'] },
      { topics: [{ 0: topic, 1: [0], length: 2 }] },
      { topics: [[topic, [0], 'more']] },
      { topics: [['orders', [0]]] },
      { topics: [[topic, [2 ** 31]]] }
    ]
  ],
  [
    { kind: 'outcome-known', errorCode: 0, outcome: 'aborted', number: 1, markerEpoch: 32_767 },
    [{ markerEpoch: 32_768 }, { outcome: 'lost' }]
  ],
  [
    { kind: 'write-markers', markers: [{ ...identity, number: 1, isCommit: true, coordinatorTerm: 1 }] },
    [{ markers: [identity] }]
  ]
]

for (const [valid, wrong] of cases) {
  t.test(valid.kind, async t => {
    t.ok(isValid(valid))
    t.same(wrong.filter(fields => isValid({ ...valid, ...fields })), [])
  })
}
