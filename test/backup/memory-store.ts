/** A store in memory, for tests that control its time or make its requests fail. */
import type { ListedObject, NameSpan, Store } from '../../src/storage/objects/store.ts'

export class MemoryStore implements Store {
  readonly url = 'memory'
  readonly objects = new Map<string, { bytes: Uint8Array, modifiedMs: number }>()
  readonly #wallMs: () => number

  constructor (wallMs: () => number = Date.now) {
    this.#wallMs = wallMs
  }

  async put (name: string, parts: readonly Uint8Array[]): Promise<void> {
    this.objects.set(name, { bytes: Buffer.concat(parts), modifiedMs: this.#wallMs() })
  }

  async get (name: string): Promise<Uint8Array | undefined> {
    const object = this.objects.get(name)
    return object === undefined ? undefined : new Uint8Array(object.bytes)
  }

  async *list (folder: string, _signal?: AbortSignal, span?: NameSpan): AsyncIterable<ListedObject> {
    for (const [name, { bytes, modifiedMs }] of [...this.objects]) {
      if (span !== undefined && (name <= span.after || name >= span.before)) continue
      if (name.startsWith(folder)) yield { name, bytes: bytes.length, modifiedMs }
    }
  }

  async remove (name: string): Promise<void> {
    this.objects.delete(name)
  }

  close (): void {}
}
