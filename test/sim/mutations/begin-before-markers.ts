import { Endings } from '../../../src/actors/coordinator/transactions/endings.ts'
import { override, type Mutation } from './mutation.ts'

export const beginBeforeMarkers: Mutation = {
  name: 'begin-before-markers',
  bug: 'the next transaction of a producer begins before all participants know how the last one has ended',
  model: 'coordinator',
  inject: () => override(Endings.prototype, 'has', () => () => false)
}
