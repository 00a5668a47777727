/** Planted bugs in sealed transfers. */
import { Candidacy } from '../../../src/replication/raft/candidacy.ts'
import { Raft } from '../../../src/replication/raft/raft.ts'
import { Transfer } from '../../../src/replication/raft/transfer.ts'
import { type Mutation, override, overrideGetter } from './mutation.ts'

export const seals: readonly Mutation[] = [
  {
    name: 'break-the-seal',
    bug: 'a leader appends again in its term after a sealed transfer has timed out',
    scenario: 'muted-successor',
    inject: () => override(Transfer.prototype, 'tick', truth =>
      function (this: Transfer) {
        this.sealedEnd = undefined
        truth.call(this)
      })
  },
  {
    name: 'seal-before-commit',
    bug: 'a leader seals its log as soon as the successor holds it',
    scenario: 'busy-transfers',
    inject: () => override(Raft.prototype, 'step', truth =>
      function (this: Raft, message) {
        truth.call(this, message)
        const { self: from, term, leading, io, log: { endOffset } } = this
        if (io.maySeal !== true || leading?.progress.get(leading.transferee)?.match !== endOffset) return
        this.send({ kind: 'timeout-now', from, to: leading.transferee, term, sealedEnd: endOffset })
      })
  },
  {
    name: 'inherit-without-seal',
    bug: 'every new leader takes its log for final, and appends no entry',
    scenario: 'isolated-successor',
    inject: () => overrideGetter(Candidacy.prototype, 'inherits', () => () => true)
  }
]
