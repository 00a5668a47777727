// Three saves are indexed once, and a running export is cancelled by its key: `node jobs-control.mjs`
import { setTimeout as sleep } from 'node:timers/promises'
import { JobQueue, Task } from 'ringmq/jobs'

const queue = await new JobQueue().start()

const index = new Task(queue, { topic: 'index', handler: version => console.log(`indexed version ${version}`) })
let id
for (const version of [1, 2, 3]) {
  id = await index.put(version, { debounceId: 'document-17', delay: '100ms', keep: '1m' })
}
index.start()
await index.waitFor(id)

const started = Promise.withResolvers()
const exporting = new Task(queue, {
  topic: 'export',
  handler: async (format, { cutoff }) => {
    started.resolve()
    await sleep(60_000, format, { signal: cutoff })
  }
})
exporting.start()
id = await exporting.put('pdf', { idempotencyKey: 'export-17', keep: '1h' })
await started.promise
await exporting.cancel({ idempotencyKey: 'export-17' })
console.log(`the export is ${(await exporting.status(id)).state}`)
await queue.close()
