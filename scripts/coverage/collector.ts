/**
 * Collects the coverage of all processes that start after it, and of their threads and child processes. Node.js writes
 * a file when each of them ends, so a killed process adds nothing. The console's page runs in a browser, and is left out.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import type { Profiler } from 'node:inspector'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from '../build/current.mjs'
import { builtProbes, executedOffsets, type Probe, sourceProbes } from './lines.ts'
import { folderTable, unusedPieces } from './report.ts'

const folder = join(root, '.tap/coverage')
const rawFolder = join(folder, 'raw')
const rootUrl = pathToFileURL(root).href
const shownPieceCount = 10

export class Collector {
  readonly #coverage = new Map<string, Map<number, boolean>>()
  /** The probes that have not run yet, by the path of their script. */
  readonly #probes = new Map<string, Probe[]>()

  constructor () {
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(rawFolder, { recursive: true })
    execFileSync(process.execPath, [join(root, 'scripts/build.mjs'), '--maps', join(folder, 'dist')], {
      stdio: 'inherit'
    })
    for (const file of globSync('src/**/*.ts', { cwd: root, exclude: ['src/console/ui/**', '**/*.d.ts'] }).sort()) {
      const probes = sourceProbes(file, readFileSync(join(root, file), 'utf8'))
      this.#probes.set(file, probes)
      this.#coverage.set(file, new Map(probes.map(({ line }) => [line, false])))
    }
    process.env.NODE_V8_COVERAGE = rawFolder
    // V8 counts no blocks in functions that come from the compile cache.
    process.env.NODE_DISABLE_COMPILE_CACHE = '1'
  }

  /** Reads and removes the files that have been written so far, as those of a whole run would take many gigabytes. */
  collect (): void {
    for (const path of readdirSync(rawFolder).map(name => join(rawFolder, name))) {
      let scripts: Profiler.ScriptCoverage[]
      try {
        scripts = (JSON.parse(readFileSync(path, 'utf8')) as Profiler.TakePreciseCoverageReturnType).result
      } catch {
        // Its process is still writing it.
        continue
      }
      for (const script of scripts) this.#add(script)
      rmSync(path)
    }
  }

  /** Writes the whole report to a file, and returns its beginning. */
  finish (): string[] {
    delete process.env.NODE_V8_COVERAGE
    this.collect()
    const table = [...folderTable(this.#coverage), '    lines  the largest pieces that never ran']
    const pieces = unusedPieces(this.#coverage)
    writeFileSync(join(folder, 'report.txt'), [...table, ...pieces, ''].join('\n'))
    return [...table, ...pieces.slice(0, shownPieceCount), '.tap/coverage/report.txt lists all of them.']
  }

  #add ({ url, functions }: Profiler.ScriptCoverage): void {
    if (!url.startsWith(rootUrl)) return
    const path = url.slice(rootUrl.length)
    const probes = this.#probes.getOrInsertComputed(path, probesOfBuild)
    if (probes.length === 0) return
    const executed = executedOffsets(functions)
    const { ran = [], left = [] } = Object.groupBy(probes, ({ offset }) => executed[offset] === 1 ? 'ran' : 'left')
    for (const { file, line } of ran) if (this.#coverage.get(file)?.has(line)) this.#coverage.get(file)!.set(line, true)
    this.#probes.set(path, left)
  }
}

function probesOfBuild (path: string): Probe[] {
  const map = join(folder, `${path}.map`)
  return existsSync(map) ? builtProbes(readFileSync(join(root, path), 'utf8'), readFileSync(map, 'utf8')) : []
}
