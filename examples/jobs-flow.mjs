// An album is zipped once its photos are resized, and no tenant gets more than two workers: `node jobs-flow.mjs`
import { setTimeout as sleep } from 'node:timers/promises'
import { JobQueue, Task } from 'ringmq/jobs'

const queue = await new JobQueue().start()
await queue.setLimits('resize', { keyConcurrency: 2 })

const running = { anna: 0, ben: 0 }
let most = 0
const resize = new Task(queue, {
  topic: 'resize',
  concurrency: 8,
  handler: async (photo, { job }) => {
    most = Math.max(most, ++running[job.key])
    await sleep(20)
    running[job.key]--
    return `small-${photo}`
  }
})
const zip = new Task(queue, {
  topic: 'zip',
  handler: async (album, { results }) => `${album}.zip: ${(await results()).join(' ')}`
})
resize.start()
zip.start()

const putAlbum = (tenant, album, photos) =>
  zip.putFlow(album, { keep: '1h', children: photos.map(photo => resize.child(photo, { key: tenant })) })
const ids = [
  await putAlbum('anna', 'holiday', ['sea', 'sand', 'sun', 'boat', 'fish']),
  await putAlbum('ben', 'pets', ['cat'])
]

for (const id of ids) {
  const { state, result } = await zip.waitFor(id, { timeout: '1m' })
  console.log(state, result)
}
console.log(`at most ${most} photos of one tenant at once`)
await queue.close()
