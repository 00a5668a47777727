/** Runs test files against one mutant at a time, and only those files that execute its operator. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { planTests } from '../../../scripts/test/plan.ts'
import type { Unit } from '../../../scripts/test/process.ts'
import type { Mutant } from './mutants.ts'
import type { Coverage } from './preload.ts'

const scripts = join(import.meta.dirname, '../../../scripts')
const nodeFlags = [
  '--max-old-space-size=768',
  `--require=${join(scripts, 'test/preload.cjs')}`,
  `--import=${join(import.meta.dirname, 'preload.ts')}`
]
const memoryKiBMax = 3 * 1024 * 1024
const recordingCpuSecondsMax = 1200
/** A planted bug of test/support/variants.ts did not find its text, or a file was edited. Neither is a finding. */
const noVerdict = /must have exactly once|has changed during the trial/

/**
 * Runs one process until its first failure. The bound is CPU time, so that a busy machine finds nothing by itself.
 * @returns what failed, or undefined
 */
async function run (unit: Unit, cpuSecondsMax: number, env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const scratch = mkdtempSync(join(tmpdir(), 'mutant-'))
  const words = typeof unit === 'string' ? [unit] : [join(scripts, 'test/together.ts'), ...unit]
  // A function that V8 has optimized no longer counts its calls, so later files would seem not to run it.
  if (env.MUTANT_COVERAGE !== undefined) words.unshift('--no-opt', '--no-maglev')
  const limits = `ulimit -c 0; ulimit -t ${Math.ceil(cpuSecondsMax)}; ulimit -d ${memoryKiBMax}; exec "$@" 2>&1`
  const child = spawn('sh', ['-c', limits, 'sh', process.execPath, ...nodeFlags, ...words], {
    // Without a current build, threads load the sources and with them the mutant.
    env: {
      ...process.env,
      CURRENT_RINGMQ_BUILD: undefined,
      TAP_CWD: scratch,
      TMPDIR: scratch,
      ...env
    },
    stdio: ['ignore', 'pipe', 'ignore'],
    detached: true
  })
  let failure: string | undefined
  const stop = (reason: string): void => {
    failure ??= reason
    try {
      process.kill(-child.pid!, 'SIGKILL')
    } catch {} // it has ended
  }
  const timer = setTimeout(stop, (30 + 5 * cpuSecondsMax) * 1000, 'a hang')
  let subtest = ''
  createInterface(child.stdout).on('line', line => {
    subtest = /# Subtest: (.*)/.exec(line)?.[1] ?? subtest
    if (noVerdict.test(line) || /^\s*not ok (?!.*# TO.O)/.test(line)) stop(`${subtest}: ${line.trim()}`)
  })
  const [code, signal] = await once(child, 'close') as [number | null, string | null]
  clearTimeout(timer)
  rmSync(scratch, { recursive: true, force: true })
  return failure ?? (code === 0 ? undefined : `ended with ${signal ?? code}`)
}

export class Judge {
  readonly #coverages = new Map<string, Coverage>()

  /** Runs those of `tests` without a mutant that have not run yet. They must pass. */
  async record (tests: readonly string[]): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'coverage-'))
    const path = join(folder, 'coverage.json')
    try {
      for (const unit of planTests(tests.filter(test => !this.#coverages.has(test)))) {
        // V8 counts no blocks in functions that come from the compile cache.
        const failure = await run(unit, recordingCpuSecondsMax, {
          MUTANT_COVERAGE: path,
          NODE_COMPILE_CACHE: undefined
        })
        if (failure !== undefined) throw new Error(`Without a mutant, ${[unit].flat().join(' ')} failed: ${failure}`)
        for (const coverage of JSON.parse(readFileSync(path, 'utf8')) as Coverage[]) {
          this.#coverages.set(coverage.test, coverage)
        }
      }
    } finally {
      rmSync(folder, { recursive: true })
    }
  }

  /** Those of the recorded `tests` that execute the mutant's operator, the cheapest first. */
  testsThatRun ({ file, start, isOutsideFunctions }: Mutant, tests: readonly string[]): string[] {
    const runs = (script: Coverage['scripts'][number]): boolean => {
      if (script.file !== file) return false
      if (isOutsideFunctions) return true
      // The range of `b` in `a && b` begins at the operator, which has its effect also where `b` does not run.
      const around = script.ranges.filter(range => range.startOffset < start && start < range.endOffset)
      const innermost = around.sort((a, b) => b.startOffset - a.startOffset || a.endOffset - b.endOffset)[0]
      const atStart = script.ranges.some(range => range.startOffset === start && range.count > 0)
      return atStart || (innermost?.count ?? 0) > 0
    }
    return tests.filter(test => this.#coverages.get(test)!.scripts.some(runs))
      .sort((a, b) => this.#cpuSeconds(a) - this.#cpuSeconds(b))
  }

  /** A hang or runaway memory counts as a failure. @returns the first failure of `tests`, or undefined */
  async find (mutant: Mutant, tests: readonly string[]): Promise<string | undefined> {
    const env = { MUTANT: JSON.stringify(mutant), NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache') }
    const rank = (unit: Unit): number => tests.indexOf([unit].flat()[0]!)
    for (const unit of planTests(tests).sort((a, b) => rank(a) - rank(b))) {
      const failure = await run(unit, 4 + 2 * this.#cpuSeconds(unit), env)
      if (failure !== undefined && !noVerdict.test(failure)) return failure
    }
    return undefined
  }

  #cpuSeconds (unit: Unit): number {
    return [unit].flat().reduce((sum, test) => sum + this.#coverages.get(test)!.cpuSeconds, 0)
  }
}
