/** A broker starts without the table of message groups. */
import { Metadata } from '../../../src/actors/controller/metadata/metadata.ts'
import { override, type Mutation } from './mutation.ts'

export const forgetSlots: Mutation = {
  name: 'forget-slots',
  bug: 'a snapshot of the metadata has no slots, so a controller that started with one gives them out again',
  scenario: 'metadata-snapshots',
  inject: () => override(Metadata.prototype, 'restore', truth =>
    function (this: Metadata, packed) {
      truth.call(this, packed)
      for (const topic of this.state.topics.values()) topic.slots = undefined
    })
}
