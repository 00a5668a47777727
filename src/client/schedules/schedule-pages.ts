/** Reads the responses of the schedule APIs, for topics and for tubes. */
import { localTime } from '../../base/timing/zones.ts'
import { schedulesLevel } from '../../base/versions.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import type { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import type { scheduleList } from '../../protocol/apis/schedule-list.ts'
import type { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import type { OwnFeature } from '../cluster/extension-apis.ts'
import type { ScheduleTick } from './schedule.ts'

export const schedulesFeature: OwnFeature = { name: 'schedules', level: schedulesLevel }

export type ScheduleApi = typeof scheduleSet | typeof scheduleDelete | typeof scheduleList
export type SchedulePage = ResponseToRead<typeof scheduleList>
export type ScheduleRow = SchedulePage['schedules'][number]

export async function allPages (pageAfter: (name: string) => Promise<SchedulePage>): Promise<ScheduleRow[]> {
  const rows: ScheduleRow[] = []
  for (;;) {
    const { schedules, hasMore } = await pageAfter(rows.at(-1)?.name ?? '')
    rows.push(...schedules)
    if (!hasMore) return rows
  }
}

export const tickOf = ({ atMs, utcOffsetMs }: ScheduleRow['lastTick']): ScheduleTick => ({
  at: new Date(atMs),
  localTime: localTime(atMs, utcOffsetMs)
})
