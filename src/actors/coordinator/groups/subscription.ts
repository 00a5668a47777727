/**
 * Parses the subscribed topics from a consumer's metadata. The coordinator otherwise treats metadata as opaque, and
 * mainly needs the topics to tell whether an offset is still in use. Only the prefix that all versions share is read,
 * in big-endian order: `version int16, count int32, topics [length int16, UTF-8]`.
 */
import type { GroupChanged } from './group-entry.ts'

const text = new TextDecoder()

/**
 * Returns the topics that the members of a generation subscribe to, or null if there are no members or a subscription
 * cannot be parsed.
 */
export function topicsRead (generation: GroupChanged | undefined): string[] | null {
  if (generation?.protocolType !== 'consumer' || generation.members.length === 0) return null
  const topics = new Set<string>()
  for (const { protocols } of generation.members) {
    const metadata = protocols.find(([name]) => name === generation.protocolName)?.[1]
    const read = metadata === undefined ? null : subscribedTopics(metadata)
    if (read === null) return null
    for (const topic of read) topics.add(topic)
  }
  return [...topics]
}

/** Returns the topics, or null if the bytes are not a subscription. */
export function subscribedTopics (metadata: Uint8Array): Set<string> | null {
  const view = new DataView(metadata.buffer, metadata.byteOffset, metadata.byteLength)
  const topics = new Set<string>()
  let position = 6
  if (metadata.length < position) return null
  const count = view.getInt32(2)
  for (let index = 0; index < count; index++) {
    if (metadata.length < position + 2) return null
    const end = position + 2 + view.getInt16(position)
    if (end < position + 2 || end > metadata.length) return null
    topics.add(text.decode(metadata.subarray(position + 2, end)))
    position = end
  }
  return topics
}
