/**
 * Starts the console's process for the first connection, and ends it when it is idle. This runs on the main thread.
 *
 * The main thread owns the listening socket and passes each connection to the process, so a connection never finds the
 * socket closed or taken by another program. Only the main thread ends an idle process, and only if no connection is on
 * its way to it.
 */
import { type ChildProcess, fork } from 'node:child_process'
import type net from 'node:net'
import type { Logger } from '../../../base/logging/logger.ts'
import { realTimers } from '../../../base/host/real-timers.ts'
import { processFlags } from '../../../base/node-flags.ts'
import type { ConsoleNews, ConsoleStart, LocalSocket } from '../../../security/delegation.ts'
import { listenLocally } from '../../local-socket.ts'

export const consoleLimits = {
  /** The time without a connection after which the process ends. */
  idleMs: 5 * 60_000,
  startMsMax: 60_000,
  /** If the process fails to start, connections are rejected for this long, so clients cannot force rapid retries. */
  pauseMs: 1000,
  /** The most connections that wait for the process to take them. */
  waitingMax: 512
}

/** What a *lean* process takes before its first large request. Its small young generation saves a third. */
export const leanStartBytes = 32 * 2 ** 20
/** A lean process needs more CPU, so it is chosen only if the broker cannot spare this much. */
const ampleBytes = 128 * 2 ** 20

/** How long a refused request may take to arrive. Closing before its end could discard the response. */
const refusalMsMax = 5000

/** Only this thread knows that a request never reached the console. The code is that of other refusals for memory. */
function refuseForMemory (socket: net.Socket): void {
  const body = JSON.stringify({
    type: 'about:blank',
    title: 'Service Unavailable',
    status: 503,
    detail: 'the request was not run, because the broker is short of memory, and cannot start its console; ' +
      'use the ringmq command, drain the backlog, or give the broker more memory',
    code: 'POLICY_VIOLATION',
    canRetry: true
  })
  const headers = `content-type: application/problem+json\r\ncontent-length: ${body.length}\r\nretry-after: 10`
  socket.resume().end(`HTTP/1.1 503 Service Unavailable\r\n${headers}\r\nconnection: close\r\n\r\n${body}`)
  const timer = realTimers.setTimeout(() => socket.destroy(), refusalMsMax).unref()
  socket.once('close', () => realTimers.clearTimeout(timer))
}

/** Caps the console's heap. It shares the broker's container, so it must fail before the kernel OOM-kills both. */
function nodeFlags (memoryBytes: number, isLean: boolean): string[] {
  const heapMib = Math.min(384, Math.max(96, Math.floor(memoryBytes / 4 / 2 ** 20)))
  return [
    `--max-old-space-size=${heapMib}`,
    `--max-semi-space-size=${isLean ? 1 : 8}`,
    '--v8-pool-size=1',
    '--expose-gc'
  ]
}

export interface ConsoleProcessOptions extends Pick<ConsoleStart, 'registry'> {
  readonly socket: LocalSocket
  /** The module that the process runs. */
  readonly entry: URL
  readonly logger: Pick<Logger, 'info' | 'warn'>
  /** The memory limit, or the machine's memory. */
  readonly memoryBytes: number
  /** Whether the broker can spare so many bytes. */
  readonly canSpare?: (bytes: number) => boolean
  readonly limits?: typeof consoleLimits
}

interface Run {
  readonly child: ChildProcess
  readonly exited: Promise<void>
  /** The connections that the process has not taken yet. */
  readonly waiting: Set<net.Socket>
  isReady: boolean
  /** The connections accepted for the process so far. It is stopped as idle only if it reports this same count. */
  connections: number
}

export class ConsoleProcess {
  readonly #options: ConsoleProcessOptions & { readonly limits: typeof consoleLimits }
  #server: net.Server | undefined
  #run: Run | undefined
  #pausedFor: 'memory' | 'failure' | undefined
  /** This changes after each failed start, because the process may need a preload to find its packages. */
  #withPreloads = false

  constructor (options: ConsoleProcessOptions) {
    this.#options = { limits: consoleLimits, ...options }
  }

  /** Opens the console's local socket. A failure is only logged, because the broker works without its console. */
  async listen (): Promise<void> {
    try {
      this.#server = await listenLocally(this.#options.socket, socket => this.#accept(socket))
    } catch (error) {
      this.#options.logger.warn({ reason: (error as Error).message }, 'the console is unavailable: no local socket')
    }
  }

  async close (): Promise<void> {
    this.#server?.close()
    const run = this.#run
    this.#end()
    await run?.exited
  }

  get pid (): number | undefined {
    return this.#run?.child.pid
  }

  /** Ends the process for lack of memory, because the kernel would kill the broker, which is the larger of the two. */
  evict (): void {
    if (this.#run === undefined) return
    this.#options.logger.warn({}, "the console's process was ended for lack of memory; give the broker more memory")
    this.#end()
    this.#pause('memory')
  }

  #accept (socket: net.Socket): void {
    socket.on('error', () => {})
    const run = this.#pausedFor === undefined ? this.#run ??= this.#start() : undefined
    if (this.#pausedFor === 'memory') return refuseForMemory(socket)
    if (run === undefined || run.waiting.size >= this.#options.limits.waitingMax) {
      socket.destroy()
      return
    }
    run.connections++
    run.waiting.add(socket)
    if (run.isReady) pass(run, socket)
  }

  #start (): Run | undefined {
    const { socket: { key }, entry, logger, limits, memoryBytes, registry, canSpare } = this.#options
    if (canSpare?.(leanStartBytes) === false) {
      logger.warn({}, 'the console cannot start for lack of memory; drain the backlog, or give the broker more memory')
      this.#pause('memory')
      return undefined
    }
    let child: ChildProcess
    try {
      const { execArgv, env } = processFlags(this.#withPreloads)
      child = fork(entry, [], {
        execArgv: [...execArgv, ...nodeFlags(memoryBytes, canSpare?.(ampleBytes) === false)],
        // With a fixed threshold, glibc returns large buffers to the system instead of keeping them for reuse.
        env: { MALLOC_MMAP_THRESHOLD_: String(256 * 1024), ...env },
        stdio: ['ignore', 'ignore', 'inherit', 'ipc']
      })
    } catch (error) {
      this.#failed((error as Error).message)
      return undefined
    }
    const { promise: exited, resolve } = Promise.withResolvers<void>()
    const run: Run = { child, exited, waiting: new Set(), isReady: false, connections: 0 }
    const late = realTimers.setTimeout(
      () => onEnd(`it did not start within ${limits.startMsMax} ms`),
      limits.startMsMax
    )
    const onEnd = (reason: string): void => {
      realTimers.clearTimeout(late)
      for (const socket of run.waiting) socket.destroy()
      resolve()
      if (this.#run !== run) return
      this.#end()
      if (!run.isReady) this.#failed(reason)
      else logger.warn({ reason }, "the console's process has ended; the next request starts a new one")
    }
    child.on('error', error => onEnd(error.message)).on('exit', (code, signal) => onEnd(signal ?? `exit code ${code}`))
    child.on('message', (news: ConsoleNews) => {
      if (this.#run !== run) return
      if (news.kind === 'idle') {
        if (news.connections === run.connections) this.#end()
        return
      }
      realTimers.clearTimeout(late)
      run.isReady = true
      logger.info({ consolePid: child.pid }, "the console's process has started")
      child.send({ key, idleMs: limits.idleMs, registry } satisfies ConsoleStart)
      for (const socket of run.waiting) pass(run, socket)
    })
    return run
  }

  /** Kills the console's process. It stores nothing, so it needs no graceful shutdown. */
  #end (): void {
    this.#run?.child.kill('SIGKILL')
    this.#run = undefined
  }

  #failed (reason: string): void {
    this.#options.logger.warn({ reason }, "the console's process could not start")
    this.#withPreloads = !this.#withPreloads
    this.#pause('failure')
  }

  #pause (cause: 'memory' | 'failure'): void {
    this.#pausedFor = cause
    realTimers.setTimeout(() => (this.#pausedFor = undefined), this.#options.limits.pauseMs).unref()
  }
}

function pass ({ child, waiting }: Run, socket: net.Socket): void {
  child.send('connection', socket, error => {
    waiting.delete(socket)
    if (error !== null) socket.destroy()
  })
}
