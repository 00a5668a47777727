/** Builds the log lines for topics that were created, changed or deleted, and for their defaults. */
import type { MetadataRecord } from '../metadata/record.ts'
import type { MetadataState } from '../metadata/state.ts'
import { allBrokers } from '../../../config/replication-rates.ts'

export interface LogLine {
  readonly fields: Readonly<Record<string, unknown>>
  readonly text: string
}

/** @param state  the state before the records are applied, which still has the names of deleted topics */
export function topicLogLines (records: readonly MetadataRecord[], state: MetadataState): LogLine[] {
  const nameOf = (id: Parameters<typeof state.topics.get>[0]): string | undefined => state.topics.get(id)?.name
  return records.flatMap((record): LogLine[] => {
    switch (record.kind) {
      case 'topic-created': {
        const { name: topic, partitions, replicas, config } = record
        return [{
          fields: { topic, partitions, replicas, ...Object.keys(config).length > 0 ? { config } : {} },
          text: 'topic created'
        }]
      }
      case 'partitions-added':
        return [{
          fields: { topic: nameOf(record.id), added: record.assignments.length },
          text: 'partitions added to a topic'
        }]
      case 'topic-config-changed':
        return [{ fields: { topic: nameOf(record.id), config: record.config }, text: 'topic settings changed' }]
      case 'broker-config-changed':
        return record.broker === allBrokers
          ? [{ fields: { config: record.config }, text: 'cluster defaults changed' }]
          : []
      case 'topic-renamed':
        return [{
          fields: { topic: nameOf(record.id), name: record.name },
          text: 'topic renamed: its name is needed for an internal topic'
        }]
      case 'topic-deleted':
        return [{ fields: { topic: nameOf(record.id) }, text: 'topic deleted' }]
      default:
        return []
    }
  })
}
