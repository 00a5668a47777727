/** Runs test files, some at a time and within limits, and says what was cut. */
import { growthOf, idleMs } from './cpu.ts'
import type { Failure } from './failures.ts'
import { TestProcess, type Unit } from './process.ts'

const endSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const idleCheckMs = 500

export interface RunOptions {
  /** Processes that run at the same time. */
  readonly jobs: number
  /** More processes start while the cores are idle, up to this number. */
  readonly jobsMax?: number
  /** A skip for any other reason is a failure. */
  readonly maySkip?: (reason: string) => boolean
  readonly fileMsMax: number
  readonly runMsMax: number
  readonly print: (line: string) => void
  readonly onEnd?: (ended: TestProcess) => void
}

export interface RunResult {
  readonly passed: number
  readonly failed: number
  readonly failures: readonly Failure[]
  /** By file, as {@link TestProcess} has them. */
  readonly seconds: ReadonlyMap<string, number>
  readonly cpuSeconds: ReadonlyMap<string, number>
  readonly crashes: ReadonlyMap<string, string>
}

/**
 * Prints one line a file, each failure in full, and one line when the whole run took too long.
 * That one counts as one failure, however many files it stopped or left out.
 */
export async function runTests (
  units: readonly Unit[],
  { jobs, jobsMax = jobs, maySkip = () => true, fileMsMax, runMsMax, print, onEnd }: RunOptions
): Promise<RunResult> {
  const files = units.map(unit => new TestProcess(unit, print, maySkip))
  const waiting = [...files]
  const running = new Set<TestProcess>()
  let cut: string | undefined

  const runLimit = setTimeout(() => {
    const stopped = [...running].map(file => file.name)
    const notRun = `${waiting.flatMap(({ files }) => files).length} of ${units.flat().length} files`
    cut = `CUT: the run reached its limit of ${inWords(runMsMax)}; stopped: ${stopped.join(', ')}; not run: ${notRun}`
    waiting.length = 0
    stopAll()
  }, runMsMax)

  const work = async (): Promise<void> => {
    for (let file = waiting.shift(); file !== undefined; file = waiting.shift()) {
      running.add(file)
      const fileLimit = setTimeout(
        () => file.cut(`it reached the limit of ${inWords(fileMsMax)} for one file`),
        fileMsMax
      )
      await file.run()
      clearTimeout(fileLimit)
      running.delete(file)
      onEnd?.(file)
      if (running.size >= jobs) return
    }
  }
  // Files run in process groups of their own, which neither a terminal's Ctrl-C nor the end of this process reaches.
  const stopAll = (): void => {
    for (const file of running) file.stop()
  }
  const endAll = (): never => process.exit(1)
  process.on('exit', stopAll)
  for (const signal of endSignals) process.on(signal, endAll)
  const workers = Array.from({ length: jobs }, work)
  const newIdleMs = growthOf(idleMs)
  const filler = setInterval(() => {
    if (newIdleMs() > idleCheckMs / 5 && running.size < jobsMax && waiting.length > 0) workers.push(work())
  }, idleCheckMs)
  for (const worker of workers) await worker
  clearInterval(filler)
  for (const signal of endSignals) process.off(signal, endAll)
  process.off('exit', stopAll)
  clearTimeout(runLimit)
  if (cut !== undefined) print(cut)
  const sum = (of: 'passed' | 'failed'): number => files.reduce((total, { count }) => total + count[of], 0)
  return {
    passed: sum('passed'),
    failed: sum('failed') + (cut === undefined ? 0 : 1),
    failures: [
      ...cut === undefined ? [] : [{ file: '', title: cut, details: [] }],
      ...files.flatMap(({ failures }) => failures)
    ],
    seconds: new Map(files.flatMap(({ seconds }) => [...seconds])),
    cpuSeconds: new Map(files.flatMap(({ cpuSeconds }) => [...cpuSeconds])),
    crashes: new Map(files.flatMap(({ crashes }) => [...crashes]))
  }
}

const inWords = (ms: number): string => ms >= 60_000 ? `${ms / 60_000} minutes` : `${ms / 1000} seconds`
