/**
 * Loaded before the tests of a process. With `MUTANT`, it changes that operator while its file is loaded. With
 * `MUTANT_COVERAGE`, it writes there what each test file has executed of the sources.
 */
import { writeFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'
import { isMainThread } from 'node:worker_threads'
import type { Mutant } from './mutants.ts'

export interface Coverage {
  readonly test: string
  readonly cpuSeconds: number
  /** By the path of a source file. A range overrides the ranges that it lies in. */
  readonly scripts: ReadonlyArray<{ file: string, ranges: Profiler.CoverageRange[] }>
}

const root = `${pathToFileURL('.').href}/`.replace(/\/+$/, '/')
/** The copies that test/support/variants.ts loads have a query. */
const pathOf = (url: string): string => url.replace(root, '').replace(/\?.*/, '')

function plant ({ file, start, from, to }: Mutant): void {
  registerHooks({
    load (url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (pathOf(url) !== file) return loaded
      const text = Buffer.from(loaded.source as string).toString()
      if (!text.startsWith(from, start)) throw new Error('The source has changed during the trial.')
      return { ...loaded, source: text.slice(0, start) + to + text.slice(start + from.length) }
    }
  })
}

async function record (path: string): Promise<void> {
  const session = new (await import('node:inspector')).Session()
  session.connect()
  session.post('Profiler.enable')
  session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true })
  const coverages: Coverage[] = []
  let current: { test: string, cpu: NodeJS.CpuUsage } | undefined
  // Taking the coverage resets its counters. A session of the same thread responds at once.
  const endTest = (): void => {
    if (current === undefined) return
    const { test, cpu } = current
    const { user, system } = process.cpuUsage(cpu)
    session.post('Profiler.takePreciseCoverage', (_, { result }) => {
      const scripts = result.filter(({ url }) => url.startsWith(`${root}src/`))
        .map(({ url, functions }) => ({ file: pathOf(url), ranges: functions.flatMap(({ ranges }) => ranges) }))
      coverages.push({ test, cpuSeconds: (user + system) / 1e6, scripts })
    })
  }
  registerHooks({
    load (url, context, nextLoad) {
      if (url.endsWith('.test.ts')) {
        endTest()
        current = { test: pathOf(url), cpu: process.cpuUsage() }
      }
      return nextLoad(url, context)
    }
  })
  process.on('exit', () => {
    endTest()
    writeFileSync(path, JSON.stringify(coverages))
  })
}

const { MUTANT: mutant, MUTANT_COVERAGE: coveragePath } = process.env
if (mutant !== undefined) plant(JSON.parse(mutant) as Mutant)
if (coveragePath !== undefined && isMainThread) await record(coveragePath)
