/** The coordinator's view of the topics, and the matching of patterns against it. */
import t from 'tap'
import { type KnownTopic, TopicIndex } from '../../../../../src/actors/coordinator/groups/assigned/topic-index.ts'
import type { TopicId } from '../../../../../src/base/ids.ts'
import { noCatalog } from '../group-kit.ts'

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

/** Returns the patterns in the order in which their searches end. */
function endings (sources: readonly string[], isMemoryShort: boolean): string[] {
  const topics = ['a', 'b', 'c'].map(letter => topic(letter.repeat(249)))
  const index = new TopicIndex({ ...noCatalog, revision: () => topics, topics: () => topics })
  const ended = new Set<string>()
  index.refresh()
  for (const source of sources) index.countUser(source, 1)
  while (index.isMatching) {
    index.matchSlice(isMemoryShort)
    for (const source of sources) if (!index.isDue(source)) ended.add(source)
  }
  return [...ended]
}

t.test('while memory is short, one compiled pattern is held at a time, and every search still ends', async t => {
  const [large, small] = ['[a-z]{900}', 'a+']
  t.same(endings([large, small], false), [small, large])
  t.same(endings([large, small], true), [large, small])
})

t.test('while memory is short, neither simple nor expensive patterns wait for all the others', async t => {
  const [first, second, third] = ['[a-z]{900}', '[a-z]{901}', '[a-z]{902}']
  t.same(endings([first, second, third, 'a+', 'b+'], true), [first, 'a+', second, 'b+', third])
})
