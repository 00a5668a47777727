/**
 * Remembers the last addresses of host names, so that a broker reaches its peers while DNS fails or is slow.
 *
 * Only the main thread's resolver asks the system, with one lookup at a time for each name. A lookup cannot be
 * cancelled: it occupies a thread of the pool that also serves the disks, and a worker cannot end before it does.
 * Each reactor has a resolver that asks the main one, so it also dials while an embedding program blocks that thread.
 */
import { isIP } from 'node:net'
import type { ResolveHost } from '../../base/destination.ts'
import type { Scheduler } from '../../runtime/actors/scheduler.ts'

const namesMax = 1024
/** How long the addresses from before the start are held back for a lookup, because peers may have moved meanwhile. */
const restoredWaitMs = 1000

export interface Resolution {
  /** The IP addresses, in the order in which to try them. */
  readonly addresses?: readonly string[] | undefined
  /** The error code, if the lookup has failed. */
  readonly failure?: string | undefined
}

/** @param known  the addresses that the asking resolver already has */
export type LookUp = (host: string, known: Resolution['addresses']) => Promise<Resolution>

export class Resolver {
  /** Called when a name gets its first addresses, or different ones. */
  onChange: (host: string) => void = () => {}
  readonly #lookUp: LookUp
  readonly #scheduler: Scheduler
  readonly #addresses = new Map<string, readonly string[]>()
  /** The names whose addresses are from before the start. */
  readonly #restored = new Set<string>()
  readonly #inFlight = new Map<string, Promise<Resolution>>()

  constructor (lookUp: LookUp, scheduler: Scheduler) {
    this.#lookUp = lookUp
    this.#scheduler = scheduler
  }

  /** All known addresses, by host name. */
  get addresses (): ReadonlyMap<string, readonly string[]> {
    return this.#addresses
  }

  /** Takes over the {@link addresses} of the previous run. Call it before the first lookup. */
  restore (saved: Resolver['addresses']): void {
    for (const [host, addresses] of saved) {
      this.#addresses.set(host, addresses)
      this.#restored.add(host)
    }
  }

  /** Returns the result of the last successful lookup, however old it is. */
  known (host: string): Resolution['addresses'] {
    return isIP(host) === 0 ? this.#addresses.get(host) : [host]
  }

  /** Looks the name up, or joins the lookup that is in flight. Never rejects. */
  async refresh (host: string): Promise<Resolution> {
    if (isIP(host) !== 0) return { addresses: [host] }
    if (!this.#inFlight.has(host)) {
      if (this.#inFlight.size >= namesMax) return { failure: 'too many lookups' }
      this.#inFlight.set(host, this.#update(host))
    }
    return await this.#inFlight.get(host)!
  }

  /**
   * Returns the addresses for a single request, which cannot dial again when they change. So it gets the known ones
   * only if the lookup fails or takes a tenth of its timeout. It gets none for a name that no longer exists, because a
   * new broker would join whichever cluster has taken over the address.
   * @throws Error  with the lookup's error code
   */
  readonly resolve: ResolveHost = async (host, timeoutMs) => {
    const known = this.known(host)
    const refreshed = this.refresh(host)
    const { addresses = known, failure } = await (known ? this.#within(timeoutMs / 10, refreshed) : refreshed)
    if (addresses !== undefined && failure !== 'ENOTFOUND') return addresses
    throw Object.assign(new Error(failure), { code: failure })
  }

  /** The {@link LookUp} of a reactor's resolver. It responds at once if that resolver is behind this one. */
  async serve (host: string, known: Resolution['addresses']): Promise<Resolution> {
    const refreshed = this.refresh(host)
    if (this.#restored.has(host)) await this.#within(restoredWaitMs, refreshed)
    const addresses = this.known(host)
    return addresses === undefined || areSame(addresses, known) ? await refreshed : { addresses }
  }

  /** Returns an address from before the start, but only if the lookup fails or hangs. */
  async fallbackFor (host: string): Promise<string | undefined> {
    const refreshed = this.refresh(host)
    if (this.#restored.has(host)) await this.#within(restoredWaitMs, refreshed)
    return this.#restored.has(host) ? this.known(host)?.[0] : undefined
  }

  /** Returns an empty resolution if the lookup takes longer than `ms`. */
  async #within (ms: number, lookup: Promise<Resolution>): Promise<Resolution> {
    const late = Promise.withResolvers<Resolution>()
    const cancel = this.#scheduler.later(ms, () => late.resolve({}))
    return await Promise.race([lookup, late.promise]).finally(cancel)
  }

  async #update (host: string): Promise<Resolution> {
    const known = this.known(host)
    const resolution = await this.#lookUp(host, known).catch((error: Error): Resolution => ({ failure: error.message }))
    this.#inFlight.delete(host)
    if (resolution.addresses === undefined) return resolution
    this.#restored.delete(host)
    this.#addresses.delete(host)
    this.#addresses.set(host, resolution.addresses)
    if (this.#addresses.size > namesMax) this.#addresses.delete(this.#addresses.keys().next().value!)
    if (!areSame(resolution.addresses, known)) this.onChange(host)
    return resolution
  }
}

/** Ignores the order, which name servers rotate. */
const areSame = (some: readonly string[], others: Resolution['addresses']): boolean =>
  String(some.toSorted()) === String(others?.toSorted())
