// Jobs in a SQLite file outlive the program, and several programs can share them: `node jobs-persistence.mjs`
import { JobQueue, SQLiteStorage } from 'ringmq/jobs'

const before = await new JobQueue({ storage: new SQLiteStorage({ path: 'jobs.db' }) }).start()
await before.putBatch([{ topic: 'images', body: 'cat.png' }, { topic: 'images', body: 'dog.png' }])
await before.close()

const after = await new JobQueue({ storage: new SQLiteStorage({ path: 'jobs.db' }) }).start()
console.log('waiting:', (await after.stats('images')).ready)
for (let job; (job = await after.reserve('images', { timeout: 0 })) !== undefined;) {
  console.log(`resize ${job.body}`)
  await after.delete(job)
}
await after.close()
