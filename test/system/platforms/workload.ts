/** Runs the programs in `workload`, and checks what they print. */
import type { Test } from 'tap'
import type { BrokerOptions } from '../../../src/index.ts'
import type { Command, Project, Variables } from './project.ts'

export interface Workload {
  /** Options of the client, as JSON can hold them. */
  readonly client?: object
  /** With these options, the program starts its own broker. */
  readonly broker?: BrokerOptions
  /** The names of the steps; all by default. */
  readonly steps?: readonly string[]
  /** The time limit of each step. */
  readonly stepMs?: number
}

const { steps } = await import(import.meta.resolve('./workload/steps.mjs')) as { steps: object }
export const stepNames: readonly string[] = Object.keys(steps)

/** Asserts that the output has the report of `runSteps`, and that each of the steps has passed. */
export function checkSteps (t: Test, output: string, names = stepNames): void {
  const lines = output.split(/\r?\n/)
  t.same(names.filter(name => !lines.includes(`passed: ${name}`)), [], `${names.length} steps pass`, { output })
}

/** @param runtime  the command to which the program's file is appended @returns the program's output */
export async function testWorkload (
  t: Test,
  project: Project,
  runtime: Command,
  workload: Workload,
  env?: Variables
): Promise<string> {
  const { code, output } = await project.run([...runtime, 'workload.mjs'], {
    ...env,
    WORKLOAD: JSON.stringify(workload)
  })
  checkSteps(t, output, workload.steps)
  t.equal(code, 0, 'the program ends by itself')
  return output
}
