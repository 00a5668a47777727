/** The coordinator's view of the topics, and the matching of patterns against it. */
import t from 'tap'
import {
  type KnownTopic,
  noCatalog,
  TopicIndex
} from '../../../../../src/actors/coordinator/groups/assigned/topic-index.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'

const topic = (name: string, id = name, partitionCount = 1): KnownTopic => ({ id: id as TopicId, name, partitionCount })

t.test('the version rises with each change of topics or ACLs, and with no other metadata', async t => {
  let topics = [topic('a')]
  let aclVersion = 0
  const index = new TopicIndex({
    ...noCatalog,
    revision: () => ({}),
    topics: () => topics,
    aclVersion: () => aclVersion
  })
  const rises = (next: KnownTopic[]): boolean => {
    const { version } = index
    topics = next
    index.refresh()
    return index.version > version
  }
  index.refresh()
  const history = [[topic('a')], [topic('a', 'new')], [topic('a', 'new', 2)], [topic('a', 'new', 2), topic('b')], []]
  t.same(history.map(rises), [false, true, true, true, true])
  aclVersion++
  t.same([rises([]), rises([])], [true, false])
})

t.test('a pattern is kept until its last user has gone', async t => {
  const index = new TopicIndex(noCatalog)
  const kept = ([1, 1, -1, -1] as const).map(change => {
    index.countUser('a.*', change)
    return index.hasPattern('a.*')
  })
  t.same(kept, [true, true, true, false])
})

t.test('while memory is short, one compiled pattern is held at a time, and every search still ends', async t => {
  const topics = ['a', 'b', 'c'].map(letter => topic(letter.repeat(249)))
  const [large, small] = ['[a-z]{900}', 'a+']
  const endings = (isMemoryShort: boolean): string[] => {
    const index = new TopicIndex({ ...noCatalog, revision: () => topics, topics: () => topics })
    const ended = new Set<string>()
    index.refresh()
    for (const source of [large, small]) index.countUser(source, 1)
    while (index.isMatching) {
      index.matchSlice(isMemoryShort)
      for (const source of [large, small]) if (!index.isDue(source)) ended.add(source)
    }
    return [...ended]
  }
  t.same(endings(false), [small, large])
  t.same(endings(true), [large, small])
})
