/**
 * Merges one page from the sorted schedules of the job queue and of partitions. Leaders compute the next runs of each
 * schedule that they send, so each is asked for its share of the page, and for more only if that may belong to it.
 */
import type { TopicInfo } from '../../../client/cluster/cluster.ts'
import type { JobSchedule } from '../../../client/schedules/job-schedules.ts'
import type { Part, PartQuery } from '../../../client/schedules/schedule-pages.ts'
import type { Schedule } from '../../../client/schedules/schedule.ts'
import { chunksOf, keyIn, padded, pageOf, type PageQuery } from '../paging.ts'
import { allTotals } from './pending.ts'
import type { Survey } from './survey.ts'

type Listed = Schedule | JobSchedule

export interface Source {
  /** Names a partition. It is absent for the job queue. */
  readonly place?: string
  /** Returns undefined if the leader has failed, and the survey has noted that. */
  readonly read: (query: PartQuery) => Promise<Part<Listed> | undefined>
}

const sourcesAtOnce = 64

const placeOf = ({ topic, partition }: { topic: string, partition: number }): string => `${topic} ${padded(partition)}`

/** Sorts by name, and then tubes before partitions. A NUL in a name is escaped so that the names keep their order. */
const keyOf = (one: Listed): string =>
  `${one.name.replaceAll('\0', '\0\uffff')}\0${'tube' in one ? `\0${one.tube}` : placeOf(one)}`
const keyPattern = /^((?:[^\0]|\0\uffff)*)\0(.*)$/s

/** Returns where a source continues after a schedule's key, which may be that of another source. */
function startAfter (key: string | undefined, source: Source) {
  const [, name = '', place = '\0'] = keyPattern.exec(key ?? '') ?? []
  return {
    after: name.replaceAll('\0\uffff', '\0'),
    afterTube: place.startsWith('\0') ? place.slice(1) : null,
    includesAfter: source.place !== undefined && source.place > place
  }
}

/** Finds the partitions that may have schedules, which count towards `pendingBytes`. */
export async function topicSources (survey: Survey, topics: readonly TopicInfo[]): Promise<Source[]> {
  const { schedules } = survey.context.dependencies.delayed
  const used = (await allTotals(survey, topics)).filter(({ pendingBytes }) => pendingBytes > 0)
  return (await survey.allowed('Read', used, ({ topic }) => topic, 'schedules')).map((
    { topic, partition }
  ) => ({
    place: placeOf({ topic, partition }),
    read: async part =>
      await survey.attempt(`the schedules of ${topic}`, async () => await schedules.listPart(topic, partition, part))
  }))
}

export async function schedulePage (sources: readonly Source[], { limit, cursor, search = '' }: PageQuery) {
  const start = cursor === undefined ? undefined : keyIn(cursor, keyPattern)[0]
  const readers = sources.map(source => ({ source, last: start, hasMore: true, total: 0 }))
  const found = new Map<string, Listed>()
  // One schedule beyond the page shows whether another page follows.
  const wanted = limit + 1
  for (let open = readers, share = Math.ceil(wanted / sources.length); open.length > 0;) {
    for (const chunk of chunksOf(open, sourcesAtOnce)) {
      await Promise.all(chunk.map(async reader => {
        const { includesAfter, ...after } = startAfter(reader.last, reader.source)
        const part = await reader.source.read({ ...after, page: { limit: share, search, includesAfter } })
        reader.hasMore = part?.hasMore ?? false
        reader.total = part?.total ?? reader.total
        for (const schedule of part?.schedules ?? []) found.set(reader.last = keyOf(schedule), schedule)
      }))
    }
    const end = [...found.keys()].filter(key => key > (start ?? '')).sort()[limit]
    open = open.filter(({ hasMore, last }) => hasMore && (end === undefined || last! < end))
    share = Math.min(2 * share, wanted)
  }
  const total = readers.reduce((sum, reader) => sum + reader.total, 0)
  return { ...pageOf([...found.values()], keyOf, { limit, cursor }), total }
}
