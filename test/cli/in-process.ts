/** Runs a command line within the test's own process: far cheaper than a process of its own. */
import type { Test } from 'tap'
import { runWith } from '../../src/cli/base-program.ts'
import { buildProgram } from '../../src/cli/program.ts'

export interface Output {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

/**
 * One command at a time: what it prints is caught at the console, and before stdout, to which the test's own results go
 * otherwise.
 */
export async function runHere (t: Test, args: readonly string[]): Promise<Output> {
  const printed: Buffer[] = []
  const print = (bytes: string | Uint8Array): void => {
    printed.push(Buffer.from(bytes as Uint8Array))
  }
  const [out, err] = [
    t.capture(console, 'log', (...args: unknown[]) => print(`${args.join(' ')}\n`)),
    t.capture(console, 'error')
  ]
  const { write } = process.stdout
  process.stdout.write = (bytes: string | Uint8Array, ...rest: unknown[]): boolean => {
    print(bytes)
    const done = rest.at(-1)
    if (typeof done === 'function') queueMicrotask(() => done())
    return true
  }
  try {
    const code = await runWith(buildProgram(), args)
    return {
      code,
      stdout: Buffer.concat(printed).toString(),
      stderr: err().map(({ args }) => `${args.join(' ')}\n`).join('')
    }
  } finally {
    process.stdout.write = write
    out.restore()
    err.restore()
  }
}
