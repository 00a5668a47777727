import { Group } from '../../../src/actors/coordinator/groups/group.ts'
import { override, type Mutation } from './mutation.ts'

export const takeOldGeneration: Mutation = {
  name: 'take-old-generation',
  bug: 'a member commits offsets for the partitions of an older generation',
  scenario: 'rebalances',
  inject: () => override(Group.prototype, 'checkCommit', truth =>
    function (this: Group, request, now) {
      return truth.call(this, { ...request, generation: request.generation < 0 ? -1 : this.generation }, now)
    })
}
