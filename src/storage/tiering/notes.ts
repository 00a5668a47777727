/** Writes the notes that objects/archive-notes.ts describes. */
import { forEach } from '../../base/overlap.ts'
import { noteNumber, notesFolder, readNotesIn } from '../objects/archive-notes.ts'
import { ifDenied } from '../objects/backup-error.ts'
import { EndMarks } from '../objects/end-marks.ts'
import { putDocument } from '../objects/objects.ts'
import type { JobPorts } from './job-ports.ts'
import type { ArchiveRequests } from './requests.ts'

type Ports = Pick<JobPorts, 'store' | 'random'>

/** A folder that holds one note, except while that is being replaced. */
export class NoteFolder<Note extends object> {
  names: readonly string[] = []
  held: ReadonlyArray<{ readonly name: string, readonly note: Note }> = []
  readonly #ports: Ports
  readonly #folder: string

  private constructor (ports: Ports, folder: string) {
    this.#ports = ports
    this.#folder = notesFolder + folder
  }

  /** A damaged note is replaced from what the cluster knows, which only begins its grace again. */
  static async open<Note extends object> (ports: Ports, folder: string): Promise<NoteFolder<Note>> {
    const { names, notes } = await readNotesIn<Note>(ports.store, notesFolder + folder, () => {})
    return Object.assign(new NoteFolder<Note>(ports, folder), { names, held: notes })
  }

  get name (): string | undefined {
    return this.held.at(-1)?.name
  }

  /** Leaves only this note, or none. It makes no request if that is so already. */
  async write (note: Note | undefined): Promise<void> {
    const { store, random } = this.#ports
    const earlier = this.names.filter(name => noteNumber(name) >= 0)
    if (note === undefined) this.held = []
    else if (JSON.stringify(note) !== JSON.stringify(this.held.at(-1)?.note)) {
      const number = String(Math.max(0, ...earlier.map(noteNumber)) + 1).padStart(12, '0')
      const name = `${this.#folder}${number}-${random.uint32().toString(16)}.note`
      await putDocument(store, name, note)
      this.held = [{ name, note }]
    }
    this.names = this.name === undefined ? [] : [this.name]
    const removal = forEach(earlier.filter(name => name !== this.name), 1, name => store.remove(name))
    // A bucket may lock young objects. A superseded note can wait for a later write, and must not hold up old chunks.
    await removal.catch(note && ifDenied(() => {}))
  }
}

export async function note (ports: Ports, request: ArchiveRequests['note']): Promise<null> {
  const { folder } = request
  if ('topic' in request) {
    await (await NoteFolder.open(ports, `${folder}topic/`)).write(request.topic)
    // The topic's deletion is undone if the brokers' folders were put back during its grace.
    await (await NoteFolder.open(ports, `${folder}all/`)).write(undefined)
    return null
  }
  // Nothing would remove the mark of a generation that has been cleared long ago.
  const listing = ports.store.list(folder)[Symbol.asyncIterator]()
  const { done } = await listing.next().finally(() => listing.return?.())
  if (done !== true) await new EndMarks(ports.store, '', []).add(folder, 'last', request.logEnd)
  return null
}
