/**
 * Windows and SMB neither replace an open file nor move a folder that holds one, and they may block the name of a
 * removed file until it is closed. An operation that is refused for such a reason is repeated for a while, which
 * outlasts short reads and virus scanners.
 *
 * Readers on any thread keep segments open for longer than that. They are asked to close the files, and do not open
 * them again until the operation has ended. No message is sent on a file system that refuses nothing.
 */
import { resolve, sep } from 'node:path'
import { BroadcastChannel } from 'node:worker_threads'
import { systemClock } from '../../base/clock.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { errorCode } from './disk.ts'
import { isWindows } from './systems.ts'

const retryMs = 20
/** A missing permission has the same error codes as a busy path, and so is reported only after all attempts. */
const attemptsMax = (isWindows ? 10_000 : 3000) / retryMs
/** Each attempt renews the request, which expires in case its thread has died. */
const requestMs = 2000
const channelName = 'ringmq-busy-paths'

interface Request {
  readonly paths: readonly string[]
  readonly isWanted: boolean
}

const mayRetry = (error: unknown, attempt: number): boolean =>
  attempt < attemptsMax && /^E(PERM|ACCES|BUSY|NOTEMPTY)$/.test(errorCode(error) ?? '')

/** Runs an operation on files or folders, and repeats it while they are busy. */
export async function whenFree<Result> (paths: readonly string[], operation: () => Promise<Result>): Promise<Result> {
  let channel: BroadcastChannel | undefined
  const tell = (isWanted: boolean): void =>
    channel?.postMessage({ paths: paths.map(path => resolve(path)), isWanted } satisfies Request)
  try {
    for (let attempt = 1;; attempt++) {
      try {
        return await operation()
      } catch (error) {
        if (!mayRetry(error, attempt)) throw error
      }
      channel ??= new BroadcastChannel(channelName)
      tell(true)
      await realDelay(retryMs)
    }
  } finally {
    tell(false)
    channel?.close()
  }
}

/** Like {@link whenFree}, for a command that waits for another process. It blocks the thread. */
export function whenFreeNow (operation: () => void): void {
  for (let attempt = 1;; attempt++) {
    try {
      return operation()
    } catch (error) {
      if (!mayRetry(error, attempt)) throw error
    }
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs)
  }
}

/** The files that one thread keeps open for later reads, and closes on request. */
export class KeptFiles {
  readonly #files = new Set<{ readonly path: string, readonly close: () => void }>()
  /** The time until which each path is wanted. */
  readonly #wanted = new Map<string, number>()
  #channel: BroadcastChannel | undefined

  /**
   * Waits until the file may be opened, and then calls `close` whenever it is in the way.
   * @returns the function to call once the file is closed, or could not be opened
   */
  async keep (path: string, close: () => void): Promise<() => void> {
    if (this.#channel === undefined) {
      this.#channel = new BroadcastChannel(channelName)
      this.#channel.onmessage = event => this.#receive((event as { data: Request }).data)
      this.#channel.unref()
    }
    const file = { path: resolve(path), close }
    for (let attempt = 1; attempt < attemptsMax && this.#isWanted(file.path); attempt++) await realDelay(retryMs)
    this.#files.add(file)
    return () => this.#files.delete(file)
  }

  #receive ({ paths, isWanted }: Request): void {
    for (const path of paths) {
      if (isWanted) this.#wanted.set(path, systemClock.monotonicMs() + requestMs)
      else this.#wanted.delete(path)
    }
    for (const { path, close } of this.#files) if (this.#isWanted(path)) close()
  }

  #isWanted (file: string): boolean {
    for (const [path, untilMs] of this.#wanted) {
      if (untilMs < systemClock.monotonicMs()) this.#wanted.delete(path)
      else if (file === path || file.startsWith(path + sep)) return true
    }
    return false
  }
}
