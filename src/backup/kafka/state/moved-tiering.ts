/** Decides which of Kafka's topics are tiered in RingMQ. A restore puts their history directly into the archive. */
import { suggestion } from '../../../base/text/nearest.ts'
import { isTiered, tieringSetting } from '../../../config/tiering.ts'
import { hasCleanupPolicy } from '../../../config/topic-config.ts'
import type { Note } from './moved-settings.ts'
import type { OnObstacle } from './obstacles.ts'

/** @param added  the topics that `--tier` names */
export function withTiering<
  Topic extends { readonly name: string, readonly config: Readonly<Record<string, string>> }
> (
  topics: readonly Topic[],
  added: readonly string[],
  note: Note,
  onObstacle: OnObstacle
): Topic[] {
  const names = topics.map(({ name }) => name)
  for (const name of added.filter(name => !names.includes(name))) {
    onObstacle({ cause: `--tier ${name} names no imported topic${suggestion(name, names)}`, problem: 'usage' })
  }
  return topics.map(topic => {
    const { name, config: { [tieringSetting]: _, ...config } } = topic
    if (!isTiered(topic.config) && !added.includes(name)) return topic
    // Some services tier compacted topics, although Apache Kafka does not.
    if (hasCleanupPolicy(config, 'compact')) {
      const cause = 'compacted topics cannot use tiered storage'
      if (added.includes(name)) onObstacle({ cause, names: [name], remedy: 'leave them out of --tier' })
      else note(`a topic setting does not move (${cause})`, name)
      return { ...topic, config }
    }
    note(
      "the history of tiered topics goes to the new brokers' archive.store, or to their disks if that is not set",
      name
    )
    if (!Object.keys(config).some(setting => setting.startsWith('local.retention.'))) {
      note('new messages of these tiered topics stay on the disks until you set local.retention.bytes or .ms', name)
    }
    return { ...topic, config: { ...config, [tieringSetting]: 'true' } }
  })
}
