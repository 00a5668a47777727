/**
 * The order of ready jobs in MySQL. A debounced job may have a *place*: the id of the job whose turn it has inherited.
 * It is stored in the column `token`, which is free while a job waits.
 *
 * The index cannot put such a job between two ids. So it has a negative `sort_key`, made of its priority and its place,
 * and readers merge the two ranges of the index. A claim notices these jobs for free, because they come first.
 */
import type { Row, Value } from './connection.ts'

const place = 'CAST(token AS SIGNED)'

/** The `sort_key` of a job that becomes ready. */
export const readyKey = `COALESCE((CAST(priority AS SIGNED) - ${2 ** 32}) * ${2 ** 30} + ${place} % ${
  2 ** 30
}, priority)`

export const placeStatement = (
  jobs: string,
  heirs: ReadonlyArray<readonly [id: number, place: number]>
): [string, Value[]] => [
  `UPDATE ${jobs} FORCE INDEX (PRIMARY) SET token = ELT(FIELD(id, ?), ?) WHERE id IN (?)`,
  [heirs.map(([id]) => id), heirs.map(([, place]) => place), heirs.map(([id]) => id)]
]

/**
 * Builds a query for the `topic`, `id`, `priority` and `place` of the next ready jobs, in claim order.
 * @param conditionOf  returns a further condition on a topic's jobs
 */
export function nextReady (
  jobs: string,
  topics: readonly Buffer[],
  count: number,
  conditionOf: (topic: Buffer) => string = () => 'TRUE',
  locking = ''
): [string, Value[]] {
  const ranges = [[`priority, ${place}`, '< 0'], ['sort_key AS priority, id', '>= 0']]
  const heads = topics.flatMap(topic =>
    ranges.map(([rank, range]) => `(SELECT topic, id, ${rank} AS place FROM ${jobs} FORCE INDEX (in_order)
      WHERE topic = ? AND state = 'ready' AND sort_key ${range} AND ${conditionOf(topic)}
      ORDER BY sort_key, id LIMIT ? ${locking})`)
  )
  const values = topics.flatMap(topic => [topic, count, topic, count])
  return [`${heads.join(' UNION ALL ')} ORDER BY priority, place LIMIT ?`, [...values, count]]
}

/** Compares the rows of ready jobs. They are sorted here rather than in SQL, which would need memory for the bodies. */
export const inClaimOrder = (a: Row, b: Row): number =>
  Number(a['priority']) - Number(b['priority']) || placeOf(a) - placeOf(b)

const placeOf = ({ id, token, sort_key: key }: Row): number => Number(Number(key) < 0 ? token : id)
