/**
 * The configurations in a group's log. The newest takes effect as soon as it is appended, committed or not. If it is
 * truncated, the previous one applies again, so the newest committed configuration and all later ones are kept.
 */
import type { Offset } from '../../base/ids.ts'
import { assert } from '../../base/assert.ts'
import type { Configuration } from './configuration.ts'

export interface ConfigurationEntry {
  /** The offset of the configuration's control batch; -1 for the initial configuration, which is in no log. */
  readonly offset: Offset
  readonly configuration: Configuration
}

export class Configurations {
  #entries: ConfigurationEntry[]
  /** The last entry, which nearly every message needs. */
  #newest: ConfigurationEntry
  /** Incremented by every change. */
  version = 0

  /** @param entries  at least one, in ascending order of offset */
  constructor (entries: readonly ConfigurationEntry[]) {
    assert(entries.length > 0, 'a group has a configuration')
    this.#entries = [...entries]
    this.#newest = entries.at(-1)!
  }

  static initial (configuration: Configuration): Configurations {
    return new Configurations([{ offset: -1 as Offset, configuration }])
  }

  /** Replaces all configurations with a snapshot's. The snapshot comes from another member or from before a restart. */
  replace (entries: readonly ConfigurationEntry[]): void {
    assert(entries.length > 0, 'a group has a configuration')
    this.#entries = [...entries]
    this.#changed()
  }

  get entries (): readonly ConfigurationEntry[] {
    return this.#entries
  }

  get current (): Configuration {
    return this.#newest.configuration
  }

  /** The offset of the current configuration. */
  get offset (): Offset {
    return this.#newest.offset
  }

  append (offset: Offset, configuration: Configuration): void {
    // Replaying the log at a start repeats configurations that are already known.
    if (offset <= this.offset) return
    this.#entries.push({ offset, configuration })
    this.#changed()
  }

  /**
   * Drops the configurations at or after `end`, because the log was truncated there.
   * @returns whether the current configuration changed
   */
  truncate (end: Offset): boolean {
    const count = this.#entries.length
    while (this.#entries.length > 1 && this.#entries.at(-1)!.offset >= end) this.#entries.pop()
    if (this.#entries.length === count) return false
    this.#changed()
    return true
  }

  /** Drops all committed configurations, which are those below `highWatermark`, except the newest of them. */
  commit (highWatermark: Offset): void {
    while (this.#entries.length > 1 && this.#entries[1]!.offset < highWatermark) {
      this.#entries.shift()
      this.version++
    }
  }

  isCommitted (highWatermark: Offset): boolean {
    return this.offset < highWatermark
  }

  checkInvariants (): void {
    const entries = this.#entries
    assert(this.#newest === entries.at(-1), 'the current configuration is the last one')
    assert(entries.every(({ offset }, i) => i === 0 || offset > entries[i - 1]!.offset), 'configurations ascend')
  }

  #changed (): void {
    this.#newest = this.#entries.at(-1)!
    this.version++
  }
}
