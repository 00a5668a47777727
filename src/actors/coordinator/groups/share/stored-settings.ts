/**
 * The committed settings of the groups in one partition of `__consumer_offsets`. Settings outlive their group, because
 * deleting and recreating a group would otherwise turn its ordering off unnoticed.
 */
import { isDeepStrictEqual } from 'node:util'
import { assert } from '../../../../base/assert.ts'
import {
  defaultGroupSettings,
  type GroupSettings,
  groupSettingsOf,
  type GroupSettingValues,
  ownDefaultsMark
} from '../../../../protocol/domain/group-settings.ts'
import { newLevel } from '../../../../protocol/domain/versions.ts'
import type { Usage } from '../budget.ts'
import { objectBytes, textBytes } from '../member.ts'
import type { SettingsChanged } from './entries.ts'

export type SavedSettings = ReadonlyArray<readonly [groupId: string, values: GroupSettingValues]>

export class StoredSettings {
  readonly #groups = new Map<string, { readonly values: GroupSettingValues, readonly parsed: GroupSettings }>()
  readonly #usage: Usage

  constructor (usage: Usage, saved: SavedSettings = []) {
    this.#usage = usage
    for (const [groupId, values] of saved) this.set(groupId, values)
  }

  get isEmpty (): boolean {
    return this.#groups.size === 0
  }
  /** The groups for which a user has set anything. */
  get groupIds (): Iterable<string> {
    return this.#groups.keys().filter(groupId => !this.#hasOnlyMark(groupId))
  }

  /** Returns the settings that are in effect, including the defaults. */
  of (groupId: string): GroupSettings {
    return this.#groups.get(groupId)?.parsed ?? defaultGroupSettings
  }

  valuesOf (groupId: string): GroupSettingValues {
    return this.#groups.get(groupId)?.values ?? {}
  }

  /** Returns the entry that gives a new share group its defaults, once all brokers can apply them. */
  entriesAtCreation (groupId: string, featureLevel: number): SettingsChanged[] {
    const values = { ...this.valuesOf(groupId), ...ownDefaultsMark }
    return featureLevel >= newLevel ? [{ kind: 'settings', id: groupId, values }] : []
  }

  /** Returns the entry that keeps a deleted group from leaving only that mark behind. */
  entriesAtDeletion (groupId: string): SettingsChanged[] {
    return this.#hasOnlyMark(groupId) ? [{ kind: 'settings', id: groupId, values: {} }] : []
  }

  #hasOnlyMark (groupId: string): boolean {
    return isDeepStrictEqual(this.valuesOf(groupId), ownDefaultsMark)
  }

  /** Returns by how many bytes the coordinator's usage grows if the group gets these settings. */
  growth (groupId: string, values: GroupSettingValues): number {
    return bytesOf(groupId, values) - bytesOf(groupId, this.valuesOf(groupId))
  }

  set (groupId: string, values: GroupSettingValues): void {
    this.#usage.bytes += this.growth(groupId, values)
    if (Object.keys(values).length === 0) this.#groups.delete(groupId)
    else this.#groups.set(groupId, { values, parsed: groupSettingsOf(values) })
  }

  save (): SavedSettings {
    return Array.from(this.#groups, ([groupId, { values }]) => [groupId, values])
  }

  /** @param counted  receives the usage of these settings */
  checkInvariants (counted: Usage): void {
    for (const [groupId, { values }] of this.#groups) {
      assert(Object.keys(values).length > 0, 'a group without settings is forgotten')
      counted.bytes += bytesOf(groupId, values)
    }
  }
}

function bytesOf (groupId: string, values: GroupSettingValues): number {
  const texts = Object.entries(values).flat()
  return texts.length === 0 ? 0 : objectBytes + textBytes(groupId, ...texts)
}
