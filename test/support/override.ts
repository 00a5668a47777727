/** Tests lower the limits that `src` exports as mutable objects. Other files share the process, so they are restored. */
import type { Test } from 'tap'

/** Changes fields of an object until the test ends. */
export function override<Target extends object> (t: Test, target: Target, fields: Partial<Target>): void {
  const before = { ...target }
  Object.assign(target, fields)
  t.teardown(() => Object.assign(target, before))
}
