/** Limits the console's concurrent requests, so that neither a single user nor long polls can use up all permits. */
import type { Caller } from '../security/caller.ts'
import { SharedPool } from '../base/shared-pool.ts'

export class RequestPermits {
  readonly #pools = {
    requests: new SharedPool(512, 8),
    'long polls and streams': new SharedPool(256, 4),
    'requests for files': new SharedPool(128)
  }

  /**
   * Takes a permit until `signal` is aborted.
   * @param caller  undefined for a static file of the web UI, which needs no login
   * @returns why the request is rejected, or undefined if it has a permit
   */
  take (caller: Caller | undefined, waits: boolean, signal: AbortSignal): string | undefined {
    const kind = caller === undefined ? 'requests for files' : waits ? 'long polls and streams' : 'requests'
    const pool = this.#pools[kind]
    const owner = caller?.principal ?? 'the page'
    if (!pool.take(owner, 1)) {
      return `${pool.heldBy(owner)} ${kind} of ${owner} are open, which is its share of this broker now; ` +
        'retry when one has ended'
    }
    signal.addEventListener('abort', () => pool.release(owner, 1))
    return undefined
  }
}
