/** Reads the responses of the schedule APIs, for topics and for tubes. */
import { localTime } from '../../base/timing/zones.ts'
import type { Timing } from '../../protocol/domain/schedules/timing.ts'
import type { ResponseToRead } from '../../protocol/api.ts'
import type { scheduleControl } from '../../protocol/apis/schedule-control.ts'
import type { scheduleDelete } from '../../protocol/apis/schedule-delete.ts'
import type { scheduleList } from '../../protocol/apis/schedule-list.ts'
import type { scheduleSet } from '../../protocol/apis/schedule-set.ts'
import type { ScheduleTick } from './schedule.ts'

export type ScheduleApi = typeof scheduleSet | typeof scheduleDelete | typeof scheduleList | typeof scheduleControl
export type SchedulePage = Omit<ResponseToRead<typeof scheduleList>, 'total'>
export type ScheduleEntry = SchedulePage['schedules'][number]

/** Makes a change depend on what the client has read. A broker of 0.7.0 would ignore it, so it must not get one. */
export interface Condition {
  /** The version that the schedule must have, or '' if it must not exist. */
  readonly ifVersion?: string | null | undefined
  readonly keepsOwner?: boolean | undefined
}

export const conditionFeature = ({ ifVersion }: Condition): string | false =>
  typeof ifVersion === 'string' && 'conditional changes of schedules'

/** Whether the schedule named in a request existed, either now or at an earlier attempt of the same request. */
export const wasFound = ({ schedules, isRepeated }: SchedulePage): boolean => schedules.length > 0 || isRepeated

/** Selects a part of one leader's schedules; see schedule-list.ts for the fields. */
export interface PartQuery {
  readonly after: string
  readonly afterTube: string | null
  readonly page: { readonly limit: number, readonly search: string, readonly includesAfter: boolean }
}

export interface Part<T> {
  readonly schedules: T[]
  readonly hasMore: boolean
  /** The number of schedules that match the search, in all parts. */
  readonly total: number
}

export const partOf = <T>(
  { schedules, hasMore, total }: ResponseToRead<typeof scheduleList>,
  describe: (entry: ScheduleEntry) => T
): Part<T> => ({ schedules: schedules.map(describe), hasMore, total })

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

/**
 * Returns the fields that schedules of messages and of jobs share. Optional ones are left out if false or empty.
 * @param run  identifies the message or job of the last run
 */
export function stateOf<Run> (entry: ScheduleEntry, run: Run) {
  const { timing, nextTicks, lastTick, lastRun, droppedTicks, bytes, isPaused, owner, suspension } = entry
  const { isDefaultOverlap, ...rule } = timing
  return {
    timing: { ...rule, ...isDefaultOverlap && { isDefaultOverlap } } as Timing,
    nextRuns: nextTicks.map(tickOf),
    lastRun: lastRun < 0 ? null : { ...tickOf(lastTick), ...run },
    droppedTicks,
    bytes,
    ...isPaused && { isPaused },
    ...owner && { owner },
    ...suspension && { suspension }
  }
}

export const tickOf = ({ atMs, utcOffsetMs }: ScheduleEntry['lastTick']): ScheduleTick => ({
  at: new Date(atMs),
  localTime: localTime(atMs, utcOffsetMs)
})
