import { ProducerState } from '../../../src/actors/partition/writing/producer-state.ts'
import { LeaderEpochs } from '../../../src/storage/log/leader-epochs.ts'
import { override, type Mutation } from './mutation.ts'

export const forgetTruncatedTerms: Mutation = {
  name: 'forget-truncated-terms',
  bug: 'a log that was cut still has the terms of what was cut off',
  model: 'log',
  inject: () => override(LeaderEpochs.prototype, 'truncate', () => () => {})
}

export const forgetTruncatedProducers: Mutation = {
  name: 'forget-truncated-producers',
  bug:
    'when the log is cut the producers keep the sequences of what was cut off, so that its repetition is a duplicate',
  model: 'producers',
  inject: () => override(ProducerState.prototype, 'truncate', () => () => {})
}
