/**
 * Checks that the brokers share their store. Each writes a marker, `CLUSTER/brokers/MEMBER`, and uploads only to a
 * store that has the markers of a majority. Two stores cannot both have that, so the history never gets split, and one
 * broker with a wrong setting does not stop the others. A broker with archived history marks only a store that has it.
 */
import type { Store } from '../store/store.ts'
import { archiveNoteLevel } from '../base/versions.ts'
import type { FolderNote } from './folder-note.ts'
import { ArchiveError } from './job-ports.ts'

/** The cluster's present brokers. Markers of removed or replaced ones do not count. */
export interface Sharers {
  readonly self: number
  readonly brokers: ReadonlyArray<{ readonly member: number, readonly name: string }>
  /** Whether any replica on this broker has rows, or its start has yet to open them all. */
  readonly mayHaveHistory: boolean
  readonly featureLevel: number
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
  readonly #note: FolderNote | undefined
  #pausesLeft = markerLimits.pauses
  #hasPassed = false
  #passing: Promise<void> | undefined

  constructor (store: Store, isFolder: boolean, sleep: (delayMs: number) => Promise<void>, note?: FolderNote) {
    this.#store = store
    this.#isFolder = isFolder
    this.#sleep = sleep
    this.#note = note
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

  async #check (sharers: Sharers): Promise<void> {
    await this.#checkOwn(sharers)
    while (!this.#hasPassed) {
      const absent = await this.#absent(sharers)
      if (2 * absent.length < sharers.brokers.length || await this.#hasWitness()) this.#hasPassed = true
      else if (!await this.#pause()) {
        throw new ArchiveError(
          'unshared',
          `${this.#store.url}/${folder} has no marker of ${absent.map(({ name }) => name).join(', ')}; ` +
            'start all brokers with an archive.store that names the same bucket or network folder'
        )
      }
    }
    if (sharers.featureLevel >= archiveNoteLevel) await this.#note?.write(this.#store.url)
  }

  /** Returns false if the time for waiting is over. */
  async #pause (): Promise<boolean> {
    if (this.#hasPassed || this.#pausesLeft-- <= 0) return false
    await this.#sleep(markerLimits.pauseMs)
    return true
  }

  /** Returns the other brokers whose markers are missing. */
  async #absent ({ self, brokers }: Sharers): Promise<Sharers['brokers']> {
    const names = new Set(await Array.fromAsync(this.#store.list(folder), ({ name }) => name))
    return brokers.filter(({ member }) => member !== self && !names.has(folder + member))
  }

  async #hasWitness (): Promise<boolean> {
    return this.witness !== undefined && await this.#store.get(this.witness) !== undefined
  }

  async #checkOwn (sharers: Sharers): Promise<void> {
    const [store, name] = [this.#store, folder + sharers.self]
    while (await store.get(name) === undefined) {
      if (await this.#mayMark(sharers)) return await this.#mark(name)
      // Each replica reads one of its indexes when it starts, so a witness may be about to come.
      if (await this.#pause()) continue
      throw new ArchiveError(
        this.#hasPassed || sharers.brokers.length === 1 ? 'unavailable' : 'unshared',
        `the store has neither the marker ${store.url}/${name} nor this broker's archived history; ` +
          'mount the folder or correct archive.store, or create this file if the store was emptied on purpose'
      )
    }
  }

  /** Whether a store without this broker's marker can be the cluster's. */
  async #mayMark (sharers: Sharers): Promise<boolean> {
    if (await this.#hasWitness()) return true
    // An unmounted network folder leaves a local one in its place, which would accept uploads too.
    if (this.#hasPassed) return !this.#isFolder
    // The others' markers prove nothing here, because a broker without history marks any new store.
    if (sharers.mayHaveHistory) return false
    if (await this.#note?.names(this.#store.url) !== true) return true
    return (await this.#absent(sharers)).length < sharers.brokers.length - 1
  }

  async #mark (name: string): Promise<void> {
    const store = this.#store
    await store.put(name, [content])
    if (await store.get(name) !== undefined) return
    throw new ArchiveError('unverified', `${store.url}/${name} is missing, although the store has accepted it`)
  }
}
