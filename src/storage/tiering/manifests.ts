/** Writes the manifests that objects/archive-manifests.ts describes. */
import { forEach } from '../../base/overlap.ts'
import { manifestNumber, manifestsFolder, readManifestsIn } from '../objects/archive-manifests.ts'
import { ifDenied } from '../objects/backup-error.ts'
import { EndMarks } from '../objects/end-marks.ts'
import { putDocument } from '../objects/objects.ts'
import type { ArchiveIo } from './archive-io.ts'
import type { ArchiveRequests } from './requests.ts'

type Io = Pick<ArchiveIo, 'store' | 'random'>

/** A folder that holds one manifest, except while that is being replaced. */
export class ManifestFolder<Manifest extends object> {
  names: readonly string[] = []
  held: ReadonlyArray<{ readonly name: string, readonly manifest: Manifest }> = []
  readonly #io: Io
  readonly #folder: string

  private constructor (io: Io, folder: string) {
    this.#io = io
    this.#folder = manifestsFolder + folder
  }

  /** A damaged manifest is replaced from what the cluster knows, which only begins its grace again. */
  static async open<Manifest extends object> (io: Io, folder: string): Promise<ManifestFolder<Manifest>> {
    const { names, manifests } = await readManifestsIn<Manifest>(io.store, manifestsFolder + folder, () => {})
    return Object.assign(new ManifestFolder<Manifest>(io, folder), { names, held: manifests })
  }

  get name (): string | undefined {
    return this.held.at(-1)?.name
  }

  /** Leaves only this manifest, or none. It makes no request if that is so already. */
  async write (manifest: Manifest | undefined): Promise<void> {
    const { store, random } = this.#io
    const earlier = this.names.filter(name => manifestNumber(name) >= 0)
    if (manifest === undefined) this.held = []
    else if (JSON.stringify(manifest) !== JSON.stringify(this.held.at(-1)?.manifest)) {
      const number = String(Math.max(0, ...earlier.map(manifestNumber)) + 1).padStart(12, '0')
      const name = `${this.#folder}${number}-${random.uint32().toString(16)}.note`
      await putDocument(store, name, manifest)
      this.held = [{ name, manifest }]
    }
    this.names = this.name === undefined ? [] : [this.name]
    const removal = forEach(earlier.filter(name => name !== this.name), 1, name => store.remove(name))
    // A bucket may lock young objects. A superseded manifest can wait for a write, and must not hold up old chunks.
    await removal.catch(manifest && ifDenied(() => {}))
  }
}

export async function noteGeneration (io: Io, request: ArchiveRequests['note']): Promise<null> {
  const { folder } = request
  if ('topic' in request) {
    await (await ManifestFolder.open(io, `${folder}topic/`)).write(request.topic)
    // The topic's deletion is undone if the brokers' folders were put back during its grace.
    await (await ManifestFolder.open(io, `${folder}all/`)).write(undefined)
    return null
  }
  // Nothing would remove the mark of a generation that has been cleared long ago.
  const listing = io.store.list(folder)[Symbol.asyncIterator]()
  const { done } = await listing.next().finally(() => listing.return?.())
  if (done !== true) await new EndMarks(io.store, '', []).add(folder, 'last', request.logEnd)
  return null
}
