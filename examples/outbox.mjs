// Sends what transactions of a database have left in its outbox table, each message once. Needs a broker on
// 127.0.0.1:9092: `node outbox.mjs`
import { DatabaseSync } from 'node:sqlite'
import { RingMQ } from 'ringmq'

const database = new DatabaseSync(process.env.DATABASE ?? ':memory:')
database.exec(`
  CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, item TEXT NOT NULL);
  CREATE TABLE IF NOT EXISTS outbox (id TEXT PRIMARY KEY, value TEXT NOT NULL)`)

/** The order and the message about it are stored together, or neither is. */
function storeOrder (item) {
  database.exec('BEGIN')
  const { lastInsertRowid: id } = database.prepare('INSERT INTO orders (item) VALUES (?)').run(item)
  database.prepare('INSERT INTO outbox VALUES (?, ?)').run(`order-${id}`, `${item} was ordered`)
  database.exec('COMMIT')
}

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const topic = 'outbox-orders'
// The broker stores a message once, however often it comes with the same idempotency key.
await client.admin().ensureTopic({ name: topic, config: { 'ringmq.dedup': 'id' } })

/** Rows are deleted when their messages are stored. If the program fails in between, they are sent again. */
async function relay ({ fails = false } = {}) {
  const rows = database.prepare('SELECT id, value FROM outbox ORDER BY rowid').all()
  await client.producer().sendBatch(rows.map(({ id, value }) => ({ topic, value, idempotencyKey: id })))
  if (!fails) { for (const { id } of rows) database.prepare('DELETE FROM outbox WHERE id = ?').run(id) }
}

storeOrder('a lamp')
storeOrder('a book')
await relay({ fails: true })
storeOrder('a chair')
await relay()

const { messages } = await client.reader({ topic }).fetch({ partition: 0, offset: 0 })
for (const { value } of messages) console.log(String(value))
await client.close()
