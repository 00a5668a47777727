// Counts the words of the topic `lines` in the table `word-counts`, exactly once. Several instances share the work, and
// any of them may be killed. Needs a broker on 127.0.0.1:9092: `node word-count.mjs NAME`, with a name for each
// instance.
import { RingMQ } from 'ringmq'

const name = process.argv[2] ?? 'one'
const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })

const topics = { lines: {}, words: {}, 'word-counts': { 'cleanup.policy': 'compact' } }
for (const [topic, config] of Object.entries(topics)) {
  await client.admin().ensureTopic({ name: topic, partitions: 4, config })
}

// Each word becomes a key, so all its occurrences reach one partition, and only one instance at a time counts it.
const splitter = client.transactionalConsumer({ group: 'split', topics: ['lines'], transactionalId: `split-${name}` })
const splitting = splitter.run((lines, tx) => {
  for (const { value } of lines) {
    const words = String(value ?? '').toLowerCase().match(/\p{L}+/gu) ?? []
    for (const word of words) tx.send({ topic: 'words', key: word, value: '' })
  }
})

const counts = client.table({ topic: 'word-counts', deserializers: { value: Number } })
const counter = client.transactionalConsumer({ group: 'count', topics: ['words'], transactionalId: `count-${name}` })
const counting = counter.run(async (words, tx, { cutoff }) => {
  // The table now has every committed count, whichever instance wrote it, and none of an aborted transaction.
  await counts.catchUp({ signal: cutoff })
  for (const [word, same] of Map.groupBy(words, ({ key }) => String(key))) {
    tx.send({ topic: 'word-counts', key: word, value: String((counts.get(word) ?? 0) + same.length) })
  }
})

for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => client.close({ timeout: '25s' }))
await Promise.all([splitting, counting])
