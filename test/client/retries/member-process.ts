/** Runs `member.ts`, and hears what it works on. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'

const program = join(import.meta.dirname, 'member.ts')
/** Lets it use compiled code of processes before. */
const preload = join(import.meta.dirname, '../../../scripts/node-version.cjs')

/** Processes that this one must not leave behind. */
const living = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of living) child.kill('SIGKILL')
})

export class MemberProcess {
  /** Resolves when it has ended and everything is read that it printed. */
  readonly ended: Promise<unknown>
  readonly #child: ChildProcess

  /** @param hear  told of each line that it prints */
  constructor (address: string, name: string, hear: (line: string) => void) {
    // NODE_OPTIONS may make every child load the test runner's hooks.
    this.#child = spawn(process.execPath, ['-r', preload, program, address, name], {
      env: { ...process.env, NODE_OPTIONS: '' },
      stdio: ['ignore', 'pipe', 'inherit']
    })
    const { stdout } = this.#child
    living.add(this.#child)
    createInterface({ input: stdout! }).on('line', hear)
    this.ended = once(this.#child, 'close').finally(() => living.delete(this.#child))
  }

  async kill (): Promise<void> {
    this.#child.kill('SIGKILL')
    await this.ended
  }
}
