/** Limits the open requests of the console's process, so that neither one user nor waiting requests can take all. */
import type { Caller } from '../security/caller.ts'

const openRequestsMax = 256

export class RequestSlots {
  /** The number of open requests in each share. */
  readonly #counts = new Map<string, number>()

  /**
   * Takes a slot until `signal` is aborted.
   * @param caller  undefined for a file of the page, which needs no login
   * @returns why the request is rejected, or undefined if it has a slot
   */
  take (caller: Caller | undefined, waits: boolean, signal: AbortSignal): string | undefined {
    const shares = new Map([['requests', openRequestsMax]])
    if (waits) shares.set('long polls and streams', openRequestsMax / 2)
    if (caller === undefined) shares.set('requests for files', openRequestsMax / 4)
    // Clients without a login cannot be told apart, and may be all clients.
    else if (caller.mechanism !== 'none' && caller.mechanism !== 'listener') {
      shares.set(`requests of ${caller.principal}`, openRequestsMax / 2)
    }
    for (const [share, countMax] of shares) {
      if (this.#count(share) >= countMax) {
        return `${countMax} ${share} are open on this broker; retry when one has ended`
      }
    }
    for (const share of shares.keys()) this.#counts.set(share, this.#count(share) + 1)
    signal.addEventListener('abort', () => {
      for (const share of shares.keys()) {
        if (this.#count(share) === 1) this.#counts.delete(share)
        else this.#counts.set(share, this.#count(share) - 1)
      }
    })
    return undefined
  }

  #count (share: string): number {
    return this.#counts.get(share) ?? 0
  }
}
