/** Reads from the page's URL which messages are meant. The list, the live tail and the export all ask here. */
import { momentOf, type Values } from '../../components/fields.tsx'
import type { QueryFor } from '../../state/api.ts'

export function filtersOf ({ text, key, header, json, partition, uncommitted }: Values) {
  return {
    contains: text,
    key,
    header: header === undefined ? undefined : [header],
    json: json === undefined ? undefined : [json],
    partition: partition === undefined ? undefined : [Number(partition)],
    isolation: uncommitted === undefined ? undefined : 'read-uncommitted' as const
  }
}

/** Beside a live tail, the form has no order and no range. */
export function rangeOf (query: Values): QueryFor<'GET /topics/:topic/messages/export'> {
  const { order, offset, since, until }: Values = query.live === undefined ? query : {}
  return {
    ...filtersOf(query),
    order: order === 'oldest' ? 'oldest' : 'newest',
    from: offset,
    since: momentOf(since),
    until: momentOf(until)
  }
}
