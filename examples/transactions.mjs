// Sends a message exactly if an order is in the database, also if this program fails in between. Needs a broker on
// 127.0.0.1:9092: `node transactions.mjs`
import { DatabaseSync } from 'node:sqlite'
import { setTimeout } from 'node:timers/promises'
import { RingMQ, TransactionState } from 'ringmq'

const database = new DatabaseSync(process.env.DATABASE ?? ':memory:')
database.exec('CREATE TABLE IF NOT EXISTS orders (transaction_id TEXT PRIMARY KEY, item TEXT NOT NULL)')

const listener = {
  executeLocalTransaction (transactionId, _messageId, { value: item }) {
    if (item === 'unicorn') return TransactionState.Rollback
    database.prepare('INSERT INTO orders VALUES (?, ?)').run(transactionId, item)
    // As if the program had failed here: the order is stored, and the broker does not know that.
    if (item === 'book') return TransactionState.Unknown
    return TransactionState.Commit
  },
  checkLocalTransaction (transactionId) {
    const order = database.prepare('SELECT item FROM orders WHERE transaction_id = ?').get(transactionId)
    console.log('asked about', order?.item ?? 'an order that was never stored')
    return order === undefined ? TransactionState.Rollback : TransactionState.Commit
  }
}

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.halfMessageProducer({ group: 'shop', topics: ['shop-orders'], listener })

const send = async item => {
  const { state, messageId } = await producer.sendTransactional(
    { topic: 'shop-orders', value: item },
    { checkAfter: '1s' }
  )
  console.log(item, state)
  return messageId
}
await send('lamp')
await send('unicorn')
const book = await send('book')
while ((await client.delayedProducer().query(book)).state === 'prepared') await setTimeout(100)
console.log('the book was sent')
await client.close()
