/** A request that takes most of its timeout succeeds, while a silent connection is left in time for a retry. */
import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type JobStorage, MySQLStorage, RedisStorage } from '../../../src/jobs/index.ts'
import { serve } from '../../client/kit.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { until } from '../../support/until.ts'
import { newJob } from '../kit.ts'
import { Detour, MySQLServer, withoutMySQL } from '../mysql-server.ts'
import { RedisServer, withoutRedis } from '../redis-server.ts'

t.jobs = 2

const timeout = 10_000
const slowMs = 7500
const body = Buffer.alloc(1_500_000)
const packetBytes = 4096

/** A link whose connections share its speed in one direction. It buffers all bytes, so a sender sees no progress. */
async function slowLink (t: Test, target: number, direction: 'up' | 'down'): Promise<{ port: number, bytes: number }> {
  const link = { port: 0, bytes: 0 }
  let freeMs = 0
  link.port = (await serve(t, near => {
    const far = connect(target, '127.0.0.1').on('error', () => {})
    const [from, to] = direction === 'up' ? [near, far] : [far, near]
    let sent = Promise.resolve()
    to.pipe(from)
    from.on('close', () => sent.then(() => to.destroy())).on('data', (bytes: Buffer) => {
      link.bytes += bytes.length
      const arrivedMs = performance.now()
      sent = sent.then(async () => {
        for (let start = 0; start < bytes.length; start += packetBytes) {
          const packet = bytes.subarray(start, start + packetBytes)
          freeMs = Math.max(freeMs, arrivedMs) + packet.length / body.length * slowMs
          const waitMs = freeMs - performance.now()
          if (waitMs > 0) await sleep(waitMs)
          to.write(packet)
        }
      })
    })
  })).port
  return link
}

function slowLinks (t: Test, port: number, storageAt: (port: number, prefix: string) => JobStorage): void {
  t.jobs = 9
  const open = async (t: Test, port: number, prefix: string): Promise<JobStorage> => {
    const storage = storageAt(port, prefix)
    t.teardown(async () => await storage.close())
    await storage.open()
    return storage
  }

  t.test('a slow upload and a slow download succeed, and are sent once', async t => {
    const [up, down] = [await slowLink(t, port, 'up'), await slowLink(t, port, 'down')]
    const [producer, worker] = [await open(t, up.port, 'up'), await open(t, down.port, 'down')]
    await worker.put([newJob('a', { body })])
    const [ids, jobs] = await Promise.all([producer.put([newJob('a', { body })]), worker.claim(['a'], 1, 'token')])
    t.same([ids, jobs.map(job => job.body.length)], [[1], [body.length]])
    t.same([up, down].map(({ bytes }) => Math.round(bytes / body.length)), [1, 1])
  })

  t.test('a call succeeds although every response is slow, also those to a new connection', async t => {
    const proxy = await OutageProxy.open(t, port)
    const storage = await open(t, proxy.port, 'late')
    const [id] = await storage.put([newJob('a')])
    proxy.delay('responses', slowMs)
    await sleep(200)
    t.equal(await storage.finish({ id: id!, topic: 'a' }, undefined, { to: 'deleted' }), true)
  })

  t.test('a connection that goes silent within an upload is left', async t => {
    const proxy = await OutageProxy.open(t, port)
    const storage = await open(t, proxy.port, 'silent')
    proxy.uploadBytesPerMs = 1000
    const putting = storage.put([newJob('a', { body })])
    await until(() => proxy.requestBytes > 100_000)
    proxy.forget('drop')
    proxy.uploadBytesPerMs = Infinity
    await putting
    t.match((await storage.counts()).get('a'), { ready: 1 })
  })
}

t.test('Redis', { skip: withoutRedis ?? false }, async t => {
  const { port } = await RedisServer.start(t)
  const storageAt = (port: number, prefix: string): JobStorage =>
    new RedisStorage({ url: `redis://127.0.0.1:${port}`, prefix, timeout })
  slowLinks(t, port, storageAt)

  t.test('a claim that is slow to find nothing returns the job that its second copy has reserved', async t => {
    const links = [await OutageProxy.open(t, port), await OutageProxy.open(t, port)]
    let [accepted, isSlow] = [0, true]
    const front = await serve(t, socket => {
      const link = links[Math.min(accepted++, 1)]!
      socket.on('data', bytes => bytes.includes('token') && isSlow && link.delay('responses', slowMs))
      link.accept(socket)
    })
    const [slow, direct] = [storageAt(front.port, 'twice'), storageAt(port, 'twice')]
    t.teardown(async () => await Promise.all([slow.close(), direct.close()]))
    await Promise.all([slow.open(), direct.open()])
    const claiming = slow.claim(['a'], 1, 'token')
    await sleep(1000)
    await direct.put([newJob('a', { ttrMs: 3_600_000 })])
    await until(async () => (await direct.find(1))!.state === 'reserved')
    isSlow = false
    links[0]!.recover()
    const jobs = await claiming
    t.same(jobs.map(({ id, attempts }) => ({ id, attempts })), [{ id: 1, attempts: 1 }])
    t.equal(await direct.finish(jobs[0]!, 'token', { to: 'deleted' }), true, 'the caller holds the reservation')
  })
})

t.test('MySQL', { skip: withoutMySQL ?? false }, async t => {
  const port = Number(new URL((await Detour.open(t, await MySQLServer.start(t))).url).port)
  slowLinks(
    t,
    port,
    (port, prefix) => new MySQLStorage({ url: `mysql://root@127.0.0.1:${port}/test`, prefix, timeout })
  )
})
