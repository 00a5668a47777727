/**
 * Checks that the brokers share their store. Each writes a marker, `CLUSTER/brokers/MEMBER`, and uploads only to a
 * store that has the markers of a majority. Two stores cannot both have that, so the history never gets split, and one
 * broker with a wrong setting does not stop the others.
 */
import type { Store } from '../backup/stores/store.ts'
import { ArchiveError } from './job-ports.ts'

/** The cluster's present brokers. Markers of removed or replaced ones do not count. */
export interface Sharers {
  readonly self: number
  readonly brokers: ReadonlyArray<{ readonly member: number, readonly name: string }>
}

/** All brokers learn of the first tiered topic at once, so the first check waits for the others. Tests lower this. */
export const markerLimits = { pauses: 20, pauseMs: 500 }

const folder = 'brokers/'
const content = Buffer.from('RingMQ checks with these files that its brokers share this store. Do not remove them.\n')

export class Markers {
  /** The last index that a committed row named and the store had. It identifies the store if the markers are gone. */
  witness: string | undefined
  readonly #isFolder: boolean
  readonly #store: Store
  readonly #sleep: (delayMs: number) => Promise<void>
  #pausesLeft = markerLimits.pauses
  #hasPassed = false
  #passing: Promise<void> | undefined

  constructor (store: Store, isFolder: boolean, sleep: (delayMs: number) => Promise<void>) {
    this.#store = store
    this.#isFolder = isFolder
    this.#sleep = sleep
  }

  /** Makes no request if the last check has passed. @throws ArchiveError */
  async check (sharers: Sharers): Promise<void> {
    await (this.#passing ??= this.#check(sharers).catch((error: unknown) => {
      this.#passing = undefined
      throw error
    }))
  }

  /** Also writes this broker's marker again if a lifecycle rule, for example, has removed it. @throws ArchiveError */
  async checkAgain (sharers: Sharers): Promise<void> {
    this.#passing = undefined
    await this.check(sharers)
  }

  async #check ({ self, brokers }: Sharers): Promise<void> {
    await this.#checkOwn(folder + self)
    while (!this.#hasPassed) {
      const names = new Set(await Array.fromAsync(this.#store.list(folder), ({ name }) => name))
      const absent = brokers.filter(({ member }) => member !== self && !names.has(folder + member))
      if (2 * absent.length < brokers.length || await this.#hasWitness()) this.#hasPassed = true
      else if (this.#pausesLeft-- > 0) await this.#sleep(markerLimits.pauseMs)
      else {
        throw new ArchiveError(
          'unshared',
          `${this.#store.url}/${folder} has no marker of ${absent.map(({ name }) => name).join(', ')}; ` +
            'start all brokers with an archive.store that names the same bucket or network folder'
        )
      }
    }
  }

  async #hasWitness (): Promise<boolean> {
    return this.witness !== undefined && await this.#store.get(this.witness) !== undefined
  }

  async #checkOwn (name: string): Promise<void> {
    const store = this.#store
    if (await store.get(name) !== undefined) return
    // An unmounted network folder leaves a local one in its place, which would accept uploads too.
    if (this.#isFolder && this.#hasPassed && !await this.#hasWitness()) {
      const remedy = 'mount the folder again, or create this file if the folder was emptied on purpose'
      throw new ArchiveError('unavailable', `the marker ${store.url}/${name} has vanished; ${remedy}`)
    }
    await store.put(name, [content])
    if (await store.get(name) !== undefined) return
    throw new ArchiveError('unverified', `${store.url}/${name} is missing, although the store has accepted it`)
  }
}
