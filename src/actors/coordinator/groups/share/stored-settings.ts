/**
 * The committed settings of the groups in one partition of `__consumer_offsets`. Settings outlive their group, because
 * deleting and recreating a group would otherwise turn its ordering off unnoticed.
 */
import { assert } from '../../../../base/assert.ts'
import {
  defaultGroupSettings,
  type GroupSettings,
  groupSettingsOf,
  type GroupSettingValues
} from '../../../../protocol/domain/group-settings.ts'
import type { Usage } from '../budget.ts'
import { objectBytes, textBytes } from '../member.ts'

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
  get groupIds (): Iterable<string> {
    return this.#groups.keys()
  }

  /** Returns the settings that are in effect, including the defaults. */
  of (groupId: string): GroupSettings {
    return this.#groups.get(groupId)?.parsed ?? defaultGroupSettings
  }

  valuesOf (groupId: string): GroupSettingValues {
    return this.#groups.get(groupId)?.values ?? {}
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
