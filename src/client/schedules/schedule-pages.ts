/** Reads the responses of the schedule APIs, for topics and for tubes. */
import { localTime } from '../../base/timing/zones.ts'
import { levelFor } from '../../protocol/domain/versions.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import type { scheduleControl } from '../../protocol/apis/schedule-control.ts'
import type { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import type { scheduleList } from '../../protocol/apis/schedule-list.ts'
import type { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import type { OwnFeature } from '../cluster/extension-apis.ts'
import type { Schedule, ScheduleTick } from './schedule.ts'

export type ScheduleApi = typeof scheduleSet | typeof scheduleDelete | typeof scheduleList | typeof scheduleControl
export type SchedulePage = ResponseToRead<typeof scheduleList>
export type ScheduleEntry = SchedulePage['schedules'][number]

export const featureOf = ({ name }: ScheduleApi): OwnFeature =>
  name === 'scheduleControl'
    ? { name: 'control of schedules', level: levelFor.jobControl }
    : { name: 'schedules', level: levelFor.schedules }

/** Whether the schedule named in a request existed, either now or at an earlier attempt of the same request. */
export const wasFound = ({ schedules, isRepeated }: SchedulePage): boolean => schedules.length > 0 || isRepeated

export async function allPages (
  pageAfter: (last: { after: string, afterTube: string }) => Promise<SchedulePage>
): Promise<ScheduleEntry[]> {
  const entries: ScheduleEntry[] = []
  for (;;) {
    const { schedules, hasMore } = await pageAfter({
      after: entries.at(-1)?.name ?? '',
      afterTube: entries.at(-1)?.tube ?? ''
    })
    entries.push(...schedules)
    if (!hasMore) return entries
  }
}

type ScheduleState = Pick<Schedule, 'isPaused' | 'owner' | 'suspension'>

/** Returns a schedule's optional state fields, leaving out those that are false or empty. */
export const stateOf = ({ isPaused, owner, suspension }: ScheduleState): ScheduleState => ({
  ...isPaused && { isPaused },
  ...owner && { owner },
  ...suspension && { suspension }
})

export const tickOf = ({ atMs, utcOffsetMs }: ScheduleEntry['lastTick']): ScheduleTick => ({
  at: new Date(atMs),
  localTime: localTime(atMs, utcOffsetMs)
})
