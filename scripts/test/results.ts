/** Keeps the last result of each test file in this checkout. They order a run, and only `--again` trusts them. */
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, posix } from 'node:path'

const resultsFile = '.tap/results.json'

export interface FileResult {
  readonly isOk: boolean
  /** The digest of the file's inputs when its run began. */
  readonly digest: string | undefined
  readonly cpuSeconds: number | undefined
}

export interface Results {
  /** The flags of the last run that was not given files. */
  readonly tier?: string
  readonly shard?: string
  readonly short?: boolean
  readonly files: Readonly<Record<string, FileResult>>
}

export function readResults (): Results {
  try {
    return { files: {}, ...JSON.parse(readFileSync(resultsFile, 'utf8')) as Partial<Results> }
  } catch {
    // Without results, every file runs.
    return { files: {} }
  }
}

/** Adds to what is stored now, because another run may have ended since this one began. */
export function keepResults (added: Partial<Results>): void {
  const stored = readResults()
  const draft = `${resultsFile}.${process.pid}`
  mkdirSync(dirname(draft), { recursive: true })
  writeFileSync(draft, JSON.stringify({ ...stored, ...added, files: { ...stored.files, ...added.files } }))
  renameSync(draft, resultsFile)
}

export const stillPasses = (result: FileResult | undefined, digest: string | undefined): boolean =>
  result?.isOk === true && digest !== undefined && result.digest === digest

/** Files that failed come first, then changed ones, and then those in a changed folder of `test` or its mirror. */
export function priorities ({ files }: Results, changed: readonly string[]): (file: string) => number {
  const folders = [...new Set(changed.map(path => `${posix.dirname(path).replace(/^src\//, 'test/')}/`))]
  return file => {
    if (files[file]?.isOk === false) return 3
    if (changed.includes(file)) return 2
    // The folders of the tests are often less deep than those of the source.
    return folders.some(folder => folder.startsWith(`${posix.dirname(file)}/`)) ? 1 : 0
  }
}
