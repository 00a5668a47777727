/**
 * Keeps a share group's message from getting a second dead letter when a writer loses its lock while its letter is on
 * the way. See docs/internals/share-groups.md.
 */
import { bytesOrNull } from '../../base/buffers.ts'
import { keyPartition } from '../../base/encoding/murmur2.ts'
import { letterFenceHeader } from '../../protocol/domain/share-skip.ts'
import type { RawMessage } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConsumedMessage } from '../consumer/consumed-message.ts'

/**
 * Returns the letter in a form that the broker drops if another letter of the message is stored from now on. Call it
 * before checking that no other writer has had a turn.
 * @param read  the message as the group has read it, so that one that was redriven counts as a new one
 */
export async function fenced (cluster: Cluster, letter: RawMessage, read: ConsumedMessage): Promise<RawMessage> {
  const name = `${read.topic} ${read.partition} ${read.offset} ${read.timestamp}`
  return await cluster.askLeaders(letter.topic, async topic => {
    const partition = keyPartition(bytesOrNull(letter.key) ?? Buffer.from(name), topic.partitions.length)
    const end = (await cluster.offsetsAt(topic, [partition], -1, 'read-committed')).get(partition)!
    return { ...letter, partition, headers: { ...letter.headers, [letterFenceHeader]: `${end} ${name}` } }
  })
}
