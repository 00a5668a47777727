/** The guides on Kafka's tools quote the files in examples/kafka, which test/system/stream-processors runs. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { topicSettings } from '../../../src/config/topic-config.ts'
import { blocksOf, root, textOf } from './pages.ts'

const unindented = (text: string): string => text.replace(/^ +/gm, '')

t.test('their code and settings are taken from the examples', async t => {
  const examples = globSync(join(root, 'examples/kafka/*')).map(path => unindented(readFileSync(path, 'utf8')))
  const blocks = ['stream-processing', 'from-kafka']
    .flatMap(name => blocksOf(`docs/guides/${name}.md`, 'java', 'properties', 'json'))
  t.ok(blocks.length > 0)
  for (const { code, place } of blocks) t.ok(examples.some(text => text.includes(unindented(code))), place)
})

t.test('MirrorMaker copies each setting that has an effect in both systems, unless it harms the copy', async t => {
  const foreign = [
    'message.format.version',
    'message.timestamp.difference.max.ms',
    'message.downconversion.enable',
    'confluent.placement.constraints',
    'ringmq.flush'
  ]
  const shared = topicSettings.filter(({ name, idle, reason }) => !idle && !reason && !/^ringmq|throttled/.test(name))
    .map(({ name }) => name)
  // A target without a store would reject a tiered topic.
  const tiering = shared.filter(name => /^(remote|local)\./.test(name))
  for (const file of ['from-kafka', 'to-kafka']) {
    const text = readFileSync(join(root, `examples/kafka/${file}.properties`), 'utf8').replaceAll(/\\\n */g, '')
    const excluded = new RegExp(`^${/^config.properties.exclude=(.*)/m.exec(text)![1]}$`)
    t.same(
      [...shared, ...foreign].filter(name => excluded.test(name)),
      ['message.timestamp.type', 'message.timestamp.before.max.ms', ...tiering, ...foreign]
    )
  }
})

t.test('the manual names the differences that surprise users of Kafka', async t => {
  const missing = (page: string, ...facts: string[]): string[] =>
    facts.filter(fact => !textOf(page).replaceAll(/\s+/g, ' ').includes(fact))
  const differences = ['Tailing', 'Mimir', 'Pinot', 'kafka-ui', 'share.isolation.level', 'cannot change while it runs']
  t.same(missing('docs/reference/compatibility.md', ...differences), [])
  const losses = [
    'LogAppendTime',
    '__debezium',
    'STATIC_BROKER',
    'nearly the whole topic',
    'default_replication_factor'
  ]
  t.same(missing('docs/guides/from-kafka.md', ...losses), [])
})
