import { PendingStatus } from '../../../src/protocol/domain/pending-status.ts'
import { Outcomes } from '../../../src/storage/pending/outcomes.ts'
import { override, type Mutation } from './mutation.ts'

export const forgetRollback: Mutation = {
  name: 'forget-rollback',
  bug: 'whoever decides a half message that was rolled back is told that it was delivered',
  scenario: 'deliveries',
  inject: () => override(Outcomes.prototype, 'of', truth =>
    function (this: Outcomes, id) {
      const outcome = truth.call(this, id)
      return outcome === PendingStatus.rolledBack ? PendingStatus.delivered : outcome
    })
}
