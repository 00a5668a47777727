/** A network actor's copy of the metadata: topics by name and by id, through changes that come in any order. */
import t from 'tap'
import type { TopicImage } from '../../../src/actors/controller/messages.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { groupsTopic, internalConfig } from '../../../src/protocol/domain/internal-topics.ts'
import { MetadataCache, noPartition, openPartition } from '../../../src/net/gateway/metadata-cache.ts'
import { partitionImage } from '../network-kit.ts'

const image = (id: string, name: string, config = {}): TopicImage => ({
  id: id as TopicImage['id'],
  name,
  config,
  partitions: [partitionImage()]
})

t.test('a topic that is renamed makes room for another one of that name', async t => {
  for (const inOrder of [true, false]) {
    const cache = new MetadataCache()
    cache.change({ kind: 'metadata-changed', topics: [image('1', 'a')], deleted: [], cluster: null })
    const topics = [image('1', 'b'), image('2', 'a')]
    cache.change({
      kind: 'metadata-changed',
      topics: inOrder ? topics : topics.toReversed(),
      deleted: [],
      cluster: null
    })
    t.same([cache.byName('a')?.id, cache.byName('b')?.id, [...cache.topics()].length], ['2', '1', 2])
  }
  const cache = new MetadataCache()
  for (const name of ['a', 'b']) {
    cache.change({ kind: 'metadata-changed', topics: [image('1', name)], deleted: [], cluster: null })
  }
  t.equal(cache.byName('a'), undefined)
})

t.test('clients get no partition of an internal topic', async t => {
  const internal = image('1', groupsTopic.name, internalConfig(groupsTopic))
  t.equal(openPartition(internal, 0), undefined)
  t.equal(noPartition(internal, true), ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const users = image('2', 'a')
  t.equal(openPartition(users, 0), users.partitions[0])
  t.equal(openPartition(users, 1), undefined)
  t.equal(noPartition(users, true), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.equal(noPartition(undefined, false), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  t.equal(noPartition(undefined, true), ErrorCode.UNKNOWN_TOPIC_ID)
})
