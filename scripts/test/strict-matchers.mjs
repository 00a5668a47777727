/**
 * Makes tap's `match` and `has`, and with them `throws` and `rejects`, compare whole collections. By themselves they
 * ignore the surplus elements of an array, set or map, so `[]` matches everything. Objects may still have more
 * properties than their pattern. Where only the beginning of a list matters, write `list.slice(0, 1)`.
 *
 * A plugin could replace these assertions only after `tap build` in every checkout, so this changes their comparison.
 */
import { Format, Has } from 'tcompare'

// Without these overrides, `Has` inherits the comparison of collections from `Same`.
for (const override of ['objectAsArray', 'printSetBody', 'printMapEntryUnexpected']) delete Has.prototype[override]

// Any other object would be compared with an array by its keys, of which `[]` has none.
const { simpleMatch } = Has.prototype
Has.prototype.simpleMatch = function () {
  simpleMatch.call(this)
  if (Array.isArray(this.expect) && !new Format(this.object).isArray()) {
    this.simple = false
    this.unmatch()
  }
}
