/** Where one system has put a topic's messages and markers. It gives offsets names that both systems share. */

export interface Entry {
  readonly offset: number
  /** Undefined for a marker, whose timestamp the broker chooses. */
  readonly timestamp?: number
  isAborted: boolean
}

export class Ledger {
  /** Ascending. Deletion and compaction remove nothing from it. */
  readonly entries: Entry[] = []
  /** Every offset that the system has reported, and at which a consumer could therefore stand. */
  readonly positions = new Set([0])
  /** The highest position that a consumer could hold together with each leader epoch. */
  readonly epochs = new Map<number, number>()

  /** The offset after the last entry. */
  get end (): number {
    return (this.entries.at(-1)?.offset ?? -1) + 1
  }

  add (entry: Entry): Entry {
    this.entries.push(entry)
    this.positions.add(entry.offset).add(entry.offset + 1)
    return entry
  }

  noteEpoch (epoch: number, position: number): void {
    if (epoch >= 0) this.epochs.set(epoch, Math.max(position, this.epochs.get(epoch) ?? 0))
  }

  at (offset: number): Entry | undefined {
    return this.entries.find(entry => entry.offset === offset)
  }

  /** The number of entries below an offset, which is the same position in Kafka. */
  countBelow (offset: number): number {
    return this.entries.findLastIndex(entry => entry.offset < offset) + 1
  }

  /** Names a record's offset: `#4` is the fifth entry. */
  nameRecord (offset: number): string {
    return this.at(offset) === undefined ? `unsent@${this.name(offset)}` : `#${this.countBelow(offset)}`
  }

  /** Names a reported offset: `5` directly follows the fifth entry, and `5+2` lies two offsets further. */
  name (offset: number): string {
    if (offset < 0) return 'none'
    this.positions.add(offset)
    const count = this.countBelow(offset)
    const distance = offset - (this.entries[count - 1]?.offset ?? -1) - 1
    return distance === 0 ? `${count}` : `${count}+${distance}`
  }
}
