/** One process with a test file, or with several: counts its assertions and prints each failure in full. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { globSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { Parser, type Result } from 'tap-parser'
import { brokerV8Flags } from '../../src/cli/v8-flags.ts'
import { withSourcePlaces } from './bundle/build.ts'
import { childrenCpuSeconds, growthOf } from './cpu.ts'
import { CrashLog } from './crashes.ts'
import { detailsOf, type Failure, findingOf, inFull, linesOf } from './failures.ts'
import { tierOf } from './tiers.ts'

/** After this long a file that was told to end is killed. By then tap has said which test was under way. */
const killAfterMs = 3000
const nodeFlags = [
  ...brokerV8Flags,
  // Tests provoke the SDK's advice on purpose. They still get it as an event.
  '--disable-warning=RingMQWarning',
  `--require=${join(import.meta.dirname, 'preload.cjs')}`
]
const lateFailure = 'No assertion in it has failed. If a teardown has thrown, its error follows when the file ends.'
/** Read whenever a process has ended, this is the CPU time of that process and its children. */
let endedCpuSeconds: (() => number) | undefined

export interface Count {
  passed: number
  failed: number
  skipped: number
}

/** A file that is the main module of its process, or files that `together.ts` runs. */
export type Unit = string | readonly string[]

export class TestProcess {
  readonly files: readonly string[]
  /** The time that each file took, and its CPU time with that of its child processes. */
  readonly seconds = new Map<string, number>()
  readonly cpuSeconds = new Map<string, number>()
  readonly #isTogether: boolean
  readonly count: Count = { passed: 0, failed: 0, skipped: 0 }
  readonly failures: Failure[] = []
  /** The first crash of a broker, or failed assertion of `src`, while each file ran. Some tests provoke them. */
  crashes: ReadonlyMap<string, string> = new Map()
  readonly #print: (line: string) => void
  readonly #maySkip: (reason: string) => boolean
  #child: ChildProcess | undefined
  #cutBy: string | undefined
  #isStopped = false

  constructor (unit: Unit, print: (line: string) => void, maySkip: (reason: string) => boolean) {
    this.#maySkip = maySkip
    this.files = [unit].flat()
    this.#isTogether = typeof unit !== 'string'
    this.#print = print
  }

  /** The file that runs now, or the last one. */
  get name (): string {
    return this.files.find(file => !this.seconds.has(file)) ?? this.files.at(-1)!
  }

  hasPassed (file: string): boolean {
    return this.seconds.has(file) && !this.failures.some(failure => failure.file === file)
  }

  /** Resolves when the process has ended and everything that it wrote was read. */
  async run (): Promise<void> {
    const startMs = Date.now()
    const computesLong = ['deep', 'nightly'].includes(tierOf(this.name))
    const crashLog = new CrashLog()
    const env = {
      // All files, their threads and processes share what was compiled: a third less CPU for those that start brokers.
      NODE_COMPILE_CACHE: join(tmpdir(), 'node-compile-cache'),
      ...process.env,
      ...crashLog.env,
      // The bundle starts faster, but its code runs more slowly.
      ...computesLong ? { TEST_BUNDLE: '' } : {},
      TEST_RUNNER_PID: String(process.pid),
      // tap would remove a test's folder before later teardowns have stopped the servers that still write to it.
      TAP_SAVE_FIXTURE: '1'
    }
    const words = this.#isTogether ? [join(import.meta.dirname, 'together.ts'), ...this.files] : this.files
    // Simulations make many short-lived objects, which a larger young generation collects less often.
    const heapFlags = computesLong ? ['--min-semi-space-size=32'] : []
    const child = spawn(process.execPath, [...nodeFlags, ...heapFlags, ...words], {
      env,
      stdio: ['ignore', 'pipe', 'inherit'],
      // On Windows this would open a console window, and there are no process groups.
      detached: process.platform !== 'win32'
    })
    this.#child = child
    endedCpuSeconds ??= growthOf(childrenCpuSeconds)
    child.once('exit', () => {
      const seconds = endedCpuSeconds!()
      if (!this.#isTogether) this.cpuSeconds.set(this.name, seconds)
    })
    const parser = new Parser()
    this.#watch(parser, this.#isTogether ? [] : this.files)
    if (this.#isTogether) this.#watchFiles(parser)
    let uncaught: string | undefined
    parser.on('line', (line: string) => {
      uncaught = /^\s*# uncaught (".*")$/m.exec(line)?.[1] ?? uncaught
    })
    const parsed = once(parser, 'complete')
    child.stdout.pipe(parser as unknown as NodeJS.WritableStream)
    const [code, signal] = await once(child, 'close') as [number | null, NodeJS.Signals | null]
    await parsed
    this.#removeFolders()
    this.crashes = crashLog.close(this.files[0]!)
    const { name } = this
    const seconds = (Date.now() - startMs) / 1000
    if (this.#isStopped) return this.#print(`stopped ${name}  ${seconds.toFixed(1)} s`)
    const problem = this.#cutBy ?? this.#problem(parser, signal ?? code)
    if (problem !== undefined && this.count.failed === 0) this.count.failed = 1
    // Node.js has printed the error. It comes first, as the tests that it left unfinished have failed because of it.
    if (uncaught !== undefined) {
      this.failures.unshift({
        file: name,
        title: `${name} > uncaught error`,
        details: linesOf(withSourcePlaces(JSON.parse(uncaught)))
      })
    }
    if (!this.#isTogether || problem !== undefined) this.#report(name, seconds, this.count.failed === 0, problem)
    for (const file of this.files.filter(file => !this.seconds.has(file))) {
      this.failures.push({ file, title: `${file}  was not finished`, details: [] })
      this.#print(`not finished  ${file}`)
    }
  }

  /** Removes the folders of `t.testdir()`, which tap names after the main module and the subtests. */
  #removeFolders (): void {
    const main = this.#isTogether ? 'scripts-test-together.ts-' : ''
    const patterns = this.files.map(file => `.tap/fixtures/${main}${relative('', file).replace(/[^\w.-]+/g, '-')}*`)
    for (const folder of globSync(patterns)) rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
  }

  #report (file: string, seconds: number, isOk: boolean, problem: string | undefined): void {
    this.seconds.set(file, seconds)
    if (problem !== undefined) this.failures.push({ file, title: `${file}  ${problem}`, details: [] })
    const line = `${isOk ? 'ok    ' : 'not ok'}  ${file}  ${seconds.toFixed(1)} s`
    this.#print(problem === undefined ? line : `${line}  ${problem}`)
  }

  /** Each subtest of the root is a file. */
  #watchFiles (parser: Parser): void {
    let before = { ...this.count }
    parser.on('assert', ({ name, time }: Result) => {
      if (this.#isStopped || !this.files.includes(name)) return
      const { count } = this
      const isEmpty = count.passed + count.failed + count.skipped === before.passed + before.failed + before.skipped
      if (isEmpty) count.failed++
      this.#report(name, (time ?? 0) / 1000, count.failed === before.failed, isEmpty ? 'ran no test' : undefined)
      before = { ...count }
    })
    parser.on('comment', (text: string) => {
      const [, seconds, file] = /^# cpu (\S+) (.+)/.exec(text) ?? []
      if (file !== undefined) this.cpuSeconds.set(file, Number(seconds))
    })
  }

  /** Ends a file that took too long, which is its failure. @param limit  in words, for its line */
  cut (limit: string): void {
    this.#cutBy = `cut: ${limit}`
    if (process.platform !== 'win32') this.#child?.kill('SIGALRM') // tap names the running test
    setTimeout(() => this.#kill(), killAfterMs)
  }

  /** Ends a file for which the run has no time left: what it has not done yet is no failure. */
  stop (): void {
    this.#isStopped = true
    this.#kill()
  }

  /** With every process that the file started. */
  #kill (): void {
    if (this.#child?.pid === undefined) return
    try {
      process.kill(process.platform === 'win32' ? this.#child.pid : -this.#child.pid, 'SIGKILL')
    } catch {} // all of them have ended
  }

  /** What is wrong besides failed assertions. */
  #problem (parser: Parser, end: NodeJS.Signals | number | null): string | undefined {
    const { passed, failed, skipped } = this.count
    if (failed > 0) return undefined
    if (end !== 0) return `ended with ${end}`
    if (parser.results?.ok !== true) return 'did not finish its output'
    return passed + skipped === 0 ? 'ran no test' : undefined
  }

  /**
   * Counts the assertions of `parser` and of the subtests in it. A subtest's own closing line counts only when it
   * failed without a failure inside: a crash, a timeout, a wrong plan.
   */
  #watch (parser: Parser, path: readonly string[]): void {
    const { count } = this
    let failedBefore = 0
    parser.on('child', (child: Parser) => {
      failedBefore = count.failed
      this.#watch(child, [...path, child.name])
    })
    parser.on('assert', ({ ok, name, skip, todo, diag, closingTestPoint }: Result) => {
      if (this.#isStopped) return
      const place = [...path, name].join(' > ')
      const reason = typeof skip === 'string' ? skip : ''
      if (skip !== false && !this.#maySkip(reason)) {
        this.#fail(`${place} was skipped, and scripts/test/skips.ts does not list the reason "${reason}"`, [])
      } else if (skip !== false) {
        count.skipped++
        this.#print(`skip    ${place} ${reason}`)
      } else if (!ok && todo === false && (!closingTestPoint || count.failed === failedBefore)) {
        this.#fail(
          place,
          [...closingTestPoint ? [lateFailure] : [], ...detailsOf(diag).map(withSourcePlaces)],
          findingOf(name, diag)
        )
      } else if (ok && todo === false && !closingTestPoint) count.passed++
    })
  }

  #fail (title: string, details: readonly string[], finding?: string): void {
    const failure = { file: this.files.find(file => title.startsWith(file)) ?? this.name, title, details, finding }
    this.count.failed++
    this.failures.push(failure)
    this.#print(inFull(failure))
  }
}
