/** How much of their rates the fairness keys have used, in memory. The records outlive the jobs of their topics. */
import { ChurnMap } from '../../base/collections/churn-map.ts'
import { Heap, type HeapItem } from '../../base/collections/heap.ts'
import type { KeyUsage, KeyUsages } from '../storage/key-rates.ts'

interface Entry extends HeapItem {
  readonly usage: KeyUsage
}

/** @param added  1 if the key has gained a record, -1 if it has lost one, and otherwise 0 */
type OnChange = (topic: string, key: string, added: number) => void

export class MemoryKeyUsages implements KeyUsages {
  readonly #byTopic = new Map<string, ChurnMap<string, Entry>>()
  readonly #byDue = new Heap<Entry>()
  readonly #onChange: OnChange

  constructor (onChange: OnChange) {
    this.#onChange = onChange
  }

  get (topic: string, key: string): KeyUsage | undefined {
    return this.#byTopic.get(topic)?.get(key)?.usage
  }

  of (topic: string): KeyUsage[] {
    return Array.from(this.#byTopic.get(topic)?.values() ?? [], ({ usage }) => usage)
  }

  first (): KeyUsage | undefined {
    return this.#byDue.first?.usage
  }

  set (topic: string, key: string, usage: KeyUsage | undefined): void {
    const entries = this.#byTopic.get(topic) ?? new ChurnMap<string, Entry>()
    const [before, sizeBefore] = [entries.get(key), entries.size]
    if (before !== undefined) this.#byDue.remove(before)
    if (usage === undefined) entries.delete(key)
    else {
      const entry = { usage, id: 0, rank: usage.dueAt, place: 0 }
      entries.set(key, entry)
      this.#byDue.add(entry)
    }
    if (entries.size === 0) this.#byTopic.delete(topic)
    else this.#byTopic.set(topic, entries)
    this.#onChange(topic, key, entries.size - sizeBefore)
  }
}
