// Programs on any machine share the jobs in a Redis. Needs the package ioredis, and a Redis that keeps its data in a
// crash: `redis-server --appendonly yes`, and then `node jobs-redis.mjs`
import { JobQueue, RedisStorage } from 'ringmq/jobs'

const url = process.env.REDIS_URL ?? 'redis://127.0.0.1:6379'
const shop = await new JobQueue({ storage: new RedisStorage({ url, prefix: 'shop' }) }).start()
const warehouse = await new JobQueue({ storage: new RedisStorage({ url, prefix: 'shop' }) }).start()

const waiting = warehouse.reserve('parcels')
await shop.put('parcels', 'one lamp', { ttr: '10m' })
const job = await waiting
console.log(`pack ${job.body}`)
await warehouse.delete(job)

await shop.close()
await warehouse.close()
