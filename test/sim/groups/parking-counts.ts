/** Counts what happens to parked keys, so that a soak shows which cases its seeds have reached. */
import { ShareStates } from '../../../src/actors/coordinator/groups/share/share-states.ts'
import { ParkedKeys } from '../../../src/actors/partition/share/parking/parked-keys.ts'
import { decodeState } from '../../../src/actors/partition/share/saved-state.ts'
import { StateStore } from '../../../src/actors/partition/share/state-store.ts'
import { Window } from '../../../src/actors/partition/share/window.ts'
import { override } from '../mutations/mutation.ts'
import { undoAll } from '../undo.ts'
import type { Stage } from './stage.ts'

/** @returns a function that ends the counting */
export function countParking (stage: Stage): () => void {
  const { world, load } = stage
  const count = (name: string, more: number): void => {
    if (more === 0) return
    stage.count(name, more)
    world.tell(name, world.incarnation?.broker ?? 0, () => String(more))
  }
  return undoAll(
    override(Window.prototype, 'park', park =>
      function (this: Window, slots) {
        count('parked', slots.length)
        park.call(this, slots)
      }),
    override(Window.prototype, 'unpark', unpark =>
      function (this: Window, keys) {
        count('parked-refills', keys.size)
        count('parked-under-compaction', Number(this.parked.start < stage.logOf(0)!.cleanTo))
        unpark.call(this, keys)
      }),
    override(ParkedKeys.prototype, 'dropBelow', dropBelow =>
      function (this: ParkedKeys, logStart) {
        count(load.retentionMs < 0 ? 'parked-under-deletion' : 'parked-under-retention', 1)
        return dropBelow.call(this, logStart)
      }),
    override(StateStore.prototype, 'survivingEnd', survivingEnd =>
      function (this: StateStore, saved) {
        const end = survivingEnd.call(this, saved)
        count(this.settings.isOrdered ? 'parked-at-open' : 'parked-without-order', saved.parked.size)
        count('parked-at-power-loss', [...saved.parked.values()].filter(range => range.end > end).length)
        return end
      }),
    override(ShareStates.prototype, 'delete', remove =>
      function (this: ShareStates, ...key) {
        const state = this.get(...key)
        if (state?.whole.length) count('parked-at-reset', decodeState(state.whole, state.changes, 0).parked.size)
        remove.apply(this, key)
      })
  )
}
