/** All scenarios, by name. */
import { archive } from './archive.ts'
import { backups } from './backups.ts'
import { compaction } from './compaction.ts'
import { damage } from './damage.ts'
import { diskFailures } from './disk-failures.ts'
import { drills } from './drills.ts'
import { groups } from './groups.ts'
import { health } from './health.ts'
import { names } from './names.ts'
import { normalOperation } from './normal-operation.ts'
import { offsets } from './offsets.ts'
import { racks } from './racks.ts'
import { regressions } from './regressions.ts'
import type { Scenario } from './scenario.ts'
import { seals } from './seals.ts'
import { sessions } from './sessions.ts'
import { threads } from './threads.ts'
import { duplicateBrokers } from './duplicate-brokers.ts'
import { workflows } from './workflows.ts'

export type ScenarioName =
  keyof typeof archive |
  keyof typeof backups |
  keyof typeof compaction |
  keyof typeof damage |
  keyof typeof diskFailures |
  keyof typeof drills |
  keyof typeof groups |
  keyof typeof health |
  keyof typeof names |
  keyof typeof normalOperation |
  keyof typeof offsets |
  keyof typeof racks |
  keyof typeof regressions |
  keyof typeof seals |
  keyof typeof sessions |
  keyof typeof threads |
  keyof typeof duplicateBrokers |
  keyof typeof workflows

export const scenarios: Readonly<Record<ScenarioName, Scenario>> = {
  ...regressions,
  ...normalOperation,
  ...drills,
  ...diskFailures,
  ...compaction,
  ...damage,
  ...offsets,
  ...seals,
  ...sessions,
  ...racks,
  ...workflows,
  ...backups,
  ...groups,
  ...health,
  ...names,
  ...threads,
  ...duplicateBrokers,
  ...archive
}

/** @throws Error  there is none of that name */
export function scenarioOf (name: string): Scenario {
  const names = Object.keys(scenarios)
  if (!names.includes(name)) throw new Error(`there is no scenario ${name}; there are ${names.join(', ')}`)
  return scenarios[name as ScenarioName]
}
