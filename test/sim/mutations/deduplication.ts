/** A message that comes again is stored again. */
import { PartitionState } from '../../../src/actors/partition/partition-state.ts'
import { override, type Mutation } from './mutation.ts'

export const forgetMessages: Mutation = {
  name: 'forget-messages',
  bug: 'only the leader remembers messages, so the next one stores those again that come again',
  scenario: 'repetitions',
  inject: () => override(PartitionState.prototype, 'remember', () => () => {})
}
