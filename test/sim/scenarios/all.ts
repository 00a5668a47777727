/** All scenarios, by name. */
import { drills } from './drills.ts'
import { ordinaryLife } from './ordinary-life.ts'
import { regressions } from './regressions.ts'
import type { Scenario } from './scenario.ts'

export type ScenarioName = keyof typeof drills | keyof typeof ordinaryLife | keyof typeof regressions

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = { ...regressions, ...ordinaryLife, ...drills }

/** @throws Error  there is none of that name */
export function scenarioOf (name: string): Scenario {
  if (!Object.hasOwn(scenarios, name)) throw new Error(`there is no scenario ${name}; there are ${Object.keys(scenarios).join(', ')}`)
  return scenarios[name as ScenarioName]
}
