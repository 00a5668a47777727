/** The SDK gives some warnings only once in a process, which other test files share. */
import type { Test } from 'tap'
import { warned } from '../../src/client/warnings.ts'

/** Makes the SDK forget its warnings, now and when the test ends. */
export function resetWarnings (t: Test): void {
  warned.clear()
  t.teardown(() => warned.clear())
}
