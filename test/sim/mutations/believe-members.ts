/** What a leader takes from others, or gives to them, without the question that belongs to it. */
import { ReplicaState } from '../../../src/replication/replica/replica-state.ts'
import { decode, encode } from '../../../src/base/encoding/msgpack.ts'
import { Leader } from '../../../src/replication/raft/leader.ts'
import { override, type Mutation } from './mutation.ts'

export const readUnconfirmed: Mutation = {
  name: 'read-unconfirmed',
  bug: 'a leader answers reads before the others have confirmed that it still leads',
  model: 'group',
  inject: () => {
    const truth = Object.getOwnPropertyDescriptor(Leader.prototype, 'confirmedRound')!
    Object.defineProperty(Leader.prototype, 'confirmedRound', { configurable: true, get: () => Infinity })
    return () => {
      Object.defineProperty(Leader.prototype, 'confirmedRound', truth)
    }
  }
}

export const promoteWithLogLoss: Mutation = {
  name: 'promote-with-amnesia',
  bug: 'a learner that has lost what it once acknowledged becomes a voter',
  model: 'group',
  inject: () => override(Leader.prototype, 'step', truth =>
    function (this: Leader, message) {
      truth.call(this, message.kind === 'entries-appended' ? { ...message, amnesia: false } : message)
    })
}

export const resetWithUncommitted: Mutation = {
  name: 'reset-with-uncommitted',
  bug: 'a follower that begins anew is told of a change of the members that is not committed',
  model: 'group',
  inject: () => override(ReplicaState.prototype, 'snapshot', truth =>
    function (this: ReplicaState, below) {
      const [form, , owner] = decode<unknown[]>(truth.call(this, below))
      return encode([form, this.configurations.entries, owner])
    })
}
