/** The file in which the brokers of one test process note their crashes. See src/base/crash-log.ts. */
import { randomUUID } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { crashLogVariable, noteCrash } from '../../src/base/crash-log.ts'

const filePrefix = 'test file: '

/** Says which of the files that share a process the following crashes belong to. */
export const beginCrashLog = (testFile: string): void => noteCrash(filePrefix + testFile)

export class CrashLog {
  readonly #path = resolve('.tap/crashes', randomUUID())
  /** All threads and descendants of the test process inherit this. */
  readonly env = { [crashLogVariable]: this.#path }

  constructor () {
    mkdirSync(dirname(this.#path), { recursive: true })
    writeFileSync(this.#path, '')
  }

  /** Removes the log, and returns the first crash of each test file. */
  close (firstFile: string): Map<string, string> {
    const crashes = new Map<string, string>()
    let file = firstFile
    for (const line of readFileSync(this.#path, 'utf8').split('\n').slice(0, -1)) {
      if (line.startsWith(filePrefix)) file = line.slice(filePrefix.length)
      else crashes.getOrInsert(file, line)
    }
    rmSync(this.#path)
    return crashes
  }
}
