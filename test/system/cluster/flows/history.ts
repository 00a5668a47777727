/** Compares the result of each flow with what its workers have reported. */
import type { ChildFailurePolicy } from '../../../../src/jobs/storage/storage-features.ts'
import type { FlowResult, Report } from './reports.ts'

const examplesMax = 3

export interface FlowShape {
  readonly name: string
  readonly children: readonly FlowShape[]
}

interface Runs {
  readonly finishing: string[]
  /** The run that was told that it has completed the job. */
  completed?: string
  isBuried: boolean
}

export class FlowHistory {
  readonly #runs = new Map<string, Runs>()
  readonly #problems = new Map<string, string[]>()

  /** The number of jobs that workers have finished or tried to. */
  get jobCount (): number {
    return this.#runs.size
  }

  reported ({ kind, name, run }: Report): void {
    const runs = this.#runsOf(name)
    if (kind === 'early') this.wrong('parent before its children', name)
    else if (kind === 'burying') runs.isBuried = true
    else if (kind === 'finishing') runs.finishing.push(run)
    else if (runs.completed !== undefined) this.wrong('completed twice', name)
    else runs.completed = run
  }

  /** Checks the result of a job and those that it contains. Call it once the workers have ended. */
  check ({ name, children }: FlowShape, policy: ChildFailurePolicy, result: FlowResult | string): void {
    const { finishing, completed, isBuried } = this.#runsOf(name)
    if (typeof result === 'string') {
      const wasGivenUp = result === 'failed' && policy === 'run' && isBuried && completed === undefined
      if (!wasGivenUp) this.wrong('result lost', `${name} is ${result}`)
    } else if (!finishing.includes(result.run) || (completed ?? result.run) !== result.run) {
      this.wrong('result of another run', `${name} has that of ${result.run}`)
    } else {
      for (const [index, child] of children.entries()) this.check(child, policy, result.children[index] ?? 'missing')
    }
  }

  wrong (kind: string, example: string): void {
    this.#problems.getOrInsert(kind, []).push(example)
  }

  /** Returns a line for each kind of problem, with its first examples. */
  problems (): string[] {
    return [...this.#problems].map(([kind, examples]) =>
      `${kind}: ${examples.length}, such as ${examples.slice(0, examplesMax).join('; ')}`
    )
  }

  #runsOf (name: string): Runs {
    return this.#runs.getOrInsert(name, { finishing: [], isBuried: false })
  }
}
