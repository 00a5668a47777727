/** Two workers have one job, or two jobs one number. */
import { Reservations } from '../../../src/actors/partition/jobs/queue/reservations.ts'
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { type Mutation, override } from './mutation.ts'

export const endReservationsEarly: Mutation = {
  name: 'end-reservations-early',
  bug: 'the time that a worker has for a job ends a second too early',
  scenario: 'jobs',
  inject: () =>
    override(
      Reservations.prototype,
      'set',
      truth =>
        function (this: Reservations, slot, id, token, deadlineMs, startMs) {
          truth.call(this, slot, id, token, deadlineMs - 1000, startMs)
        }
    )
}

export const forgetNumbers: Mutation = {
  name: 'forget-numbers',
  bug: 'followers do not note which numbers jobs have got, and give them again when they lead',
  scenario: 'jobs',
  inject: () => override(PartitionState.prototype, 'put', truth =>
    function (this: PartitionState, batch, offset) {
      const { highestJob } = this
      truth.call(this, batch, offset)
      this.highestJob = highestJob
    })
}
