/** Puts and does jobs until it is killed, and says each step: `put ID`, `got ID`, `deleting ID`, `deleted ID`. */
import { writeSync } from 'node:fs'
import { JobQueue } from '../../src/jobs/job-queue.ts'
import { MySQLStorage } from '../../src/jobs/mysql/storage.ts'
import { SQLiteStorage } from '../../src/jobs/sqlite/storage.ts'

const place = process.argv[2]!
const storage = place.startsWith('mysql:') ? new MySQLStorage({ url: place }) : new SQLiteStorage({ path: place })
const queue = await new JobQueue({ storage }).start()
// Written at once: a kill takes nothing of it back.
const say = (...words: ReadonlyArray<string | number>): void => {
  writeSync(1, `${words.join(' ')}\n`)
}

async function put (): Promise<void> {
  for (;;) say('put', await queue.put('work', 'x', { ttr: '1h' }))
}

async function work (): Promise<void> {
  for (;;) {
    const job = await queue.reserve('work')
    say('got', job!.id)
    say('deleting', job!.id)
    await queue.delete(job!)
    say('deleted', job!.id)
  }
}

await Promise.all([put(), put(), put(), work(), work()])
