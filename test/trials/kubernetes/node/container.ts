/** One run of a container: process 1 of its own namespaces, on a read-only root, as a user without capabilities. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, readFileSync } from 'node:fs'
import { constants } from 'node:os'
import { runProgram } from '../../../support/process-stats.ts'
import type { Mount } from './image.ts'
import { quoted } from './network.ts'

export interface ContainerSpec {
  readonly hostName: string
  readonly root: string
  readonly mounts: readonly Mount[]
  readonly networkFile: string
  readonly logFile: string
  readonly user: { readonly runAsUser: number, readonly runAsGroup: number, readonly fsGroup: number }
  readonly variables: Readonly<Record<string, string>>
  readonly command: readonly string[]
}

export class Container {
  /** Resolves to the exit code. */
  readonly ended: Promise<number>
  readonly #parent: ChildProcess
  /** The words that give a command the container's user and variables. */
  readonly #asUser: readonly string[]

  constructor ({ hostName, root, mounts, networkFile, logFile, user, variables, command }: ContainerSpec) {
    this.#asUser = [
      ...['setpriv', `--reuid=${user.runAsUser}`, `--regid=${user.runAsGroup}`, `--groups=${user.fsGroup}`],
      ...['--no-new-privs', '--bounding-set=-all', 'env', '-i'],
      ...Object.entries(variables).map(pair => pair.join('='))
    ]
    const binds = [{ from: root, to: '' }, ...mounts].map(({ from, to, isWritable }: Mount) =>
      `mount --rbind -o ${isWritable ? 'rw' : 'ro'} ${quoted(from)} ${quoted(root + to)}`
    )
    const script = `${binds.join('\n')}
      mount -t proc proc ${quoted(root)}/proc
      hostname ${hostName}
      exec chroot ${[root, ...this.#asUser, ...command].map(quoted).join(' ')}`
    const words = [`--net=${networkFile}`, 'unshare', '--mount', '--uts', '--pid', '--kill-child', 'sh', '-ec', script]
    const parent = this.#parent = spawn('nsenter', words, { stdio: ['ignore', 'pipe', 'pipe'] })
    for (const output of [parent.stdout, parent.stderr]) output.on('data', bytes => appendFileSync(logFile, bytes))
    this.ended = once(parent, 'close').then(([code, signal]) => code ?? 128 + constants.signals[signal as 'SIGKILL'])
  }

  get isRunning (): boolean {
    return this.#parent.exitCode === null && this.#parent.signalCode === null
  }

  /** Runs a command as `kubectl exec` does, and returns its output. @throws if it fails */
  async exec (command: readonly string[], withinMs = 120_000): Promise<string> {
    const flags = [`--target=${this.#pid()}`, '--mount', '--uts', '--net', '--pid', '--root', '--wd']
    // Killing nsenter instead would leave an orphan that no process reaps, and the container could never end.
    const limit = ['timeout', '--foreground', '--signal=KILL', String(withinMs / 1000)]
    const words = [...flags, ...this.#asUser, ...limit, ...command]
    return (await runProgram('nsenter', words, { withinMs: withinMs + 120_000 })).stdout
  }

  signal (signal: NodeJS.Signals): void {
    const pid = this.#pid()
    try {
      if (pid !== undefined) process.kill(pid, signal)
    } catch { /* It has just ended. */ }
  }

  async stop (graceSeconds: number): Promise<void> {
    this.signal('SIGTERM')
    const timer = setTimeout(() => this.signal('SIGKILL'), 1000 * graceSeconds)
    await this.ended
    clearTimeout(timer)
  }

  /** Returns the id that process 1 has on the node, while it exists. */
  #pid (): number | undefined {
    const { pid } = this.#parent
    return (this.isRunning && parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'latin1'))) || undefined
  }
}
