/** Runs checks and prints a line for each. */
import { inspect } from 'node:util'

export class Results {
  passed = 0
  failed = 0

  /** @returns whether it passed */
  async run (name: string, work: () => Promise<unknown>): Promise<boolean> {
    const started = performance.now()
    const failure = await work().then(() => undefined, (error: unknown) => inspect(error))
    if (failure === undefined) this.passed++
    else this.failed++
    this.report(name, (performance.now() - started) / 1000, failure)
    return failure === undefined
  }

  /** Prints a remark on the last check. */
  note (text: string): void {
    console.log(indent(text))
  }

  protected report (name: string, seconds: number, failure: string | undefined): void {
    console.log(`${failure === undefined ? 'ok    ' : 'not ok'} ${name.padEnd(60)} ${seconds.toFixed(1).padStart(6)} s`)
    if (failure !== undefined) this.note(failure)
  }

  /** Prints the last line, `N passed, N failed`, and sets the exit code. */
  finish (): void {
    console.log(`${this.passed} passed, ${this.failed} failed`)
    process.exitCode = this.failed === 0 && this.passed > 0 ? 0 : 1
  }
}

function indent (text: string): string {
  return text.split('\n').slice(0, 60).map(line => `       ${line}`).join('\n')
}
