/** Changes what commands in this process see of their surroundings, until the test ends. */
import type { Test } from 'tap'

/** @param variables  undefined removes one */
export function useVariables (t: Test, variables: Readonly<Record<string, string | undefined>>): void {
  const assign = (name: string, value: string | undefined): void => {
    if (value === undefined) delete process.env[name]
    else process.env[name] = value
  }
  for (const [name, value] of Object.entries(variables)) {
    const before = process.env[name]
    assign(name, value)
    t.teardown(() => assign(name, before))
  }
}
