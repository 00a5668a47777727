/** The log entries for share states and group settings. Like all group entries, they must stay readable forever. */
import type { TopicId } from '../../../../base/ids.ts'
import type { GroupSettingValues } from '../../../../protocol/domain/group-settings.ts'
import type { ResetShareOffsets, ShareSave } from './messages.ts'

/** Replaces all settings of a group, which need not exist. */
export interface SettingsChanged {
  readonly kind: 'settings'
  readonly id: string
  readonly values: GroupSettingValues
}

/** Starts an epoch of a share state, and creates the state if necessary. */
export interface ShareOpened {
  readonly kind: 'share-opened'
  readonly id: string
  readonly topicId: TopicId
  readonly partition: number
  readonly stateEpoch: number
}

/** Saves a share state, and commits its start offset. A fenced or outdated save has no effect. */
export interface ShareSaved extends ShareSave {
  readonly kind: 'share-saved'
  readonly id: string
  readonly topicId: TopicId
  readonly partition: number
  readonly at: number
}

/** Deletes share states, and commits the offsets at which their successors start. */
export interface ShareReset {
  readonly kind: 'share-reset'
  readonly id: string
  readonly topics: ResetShareOffsets['topics']
  readonly at: number
}

/** Deletes a group's share states and offsets in these topics. */
export interface ShareGone {
  readonly kind: 'share-gone'
  readonly id: string
  readonly topicIds: readonly TopicId[]
}

export type ShareEntry = ShareOpened | ShareSaved | ShareReset | ShareGone
