/**
 * What one failing key costs the other 100 keys of an ordered group. Two groups with ten handlers of 10 ms each read
 * the same backlog at the same time, with default settings. In one of them a key always fails. That key has so many
 * records that they fill the window after a little more than five minutes. The run ends when the alert has fired and
 * the group has recovered.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { RingMQ } from '../../src/client/index.ts'
import { until } from '../../test/until.ts'
import { figure } from '../harness.ts'
import { startRingmq } from '../subjects.ts'
import { fill, newGroup, randomKeys } from './backlog.ts'

const topic = 'work'
const failingKey = 'failing'
const failingEvery = 27
const firstFailingOffset = failingEvery - 1
const stepSeconds = 20
const secondsMax = 900

export async function measureFailingKey (): Promise<void> {
  const { port, stop } = await startRingmq({ flush: 'always' })
  const client = new RingMQ({ brokers: `127.0.0.1:${port}` })
  const otherKey = randomKeys(100)
  const keyOf = (offset: number): string => offset % failingEvery === firstFailingOffset ? failingKey : otherKey()
  await fill(client, { topic, records: 12_000 * failingEvery, keyOf })
  const handled = { healthy: 0, failing: 0 }
  let isBroken = true
  const running = (['healthy', 'failing'] as const).map(async role => {
    const group = await newGroup(client, true, 0)
    const consumer = client.shareConsumer({ group, topics: [topic], orderBy: 'key', onError: () => {} })
    await consumer.run(async ({ key }) => {
      await sleep(10)
      if (isBroken && role === 'failing' && String(key) === failingKey) throw new Error('the key fails on purpose')
      handled[role]++
    }, { concurrency: 10 })
  })

  console.log(`The key fails at offset ${firstFailingOffset}.`)
  console.log('| seconds | records/s without failures | with the failing key | ratio | alerts |\n|---|---|---|---|---|')
  for (let seconds = stepSeconds;; seconds += stepSeconds) {
    if (seconds > secondsMax) throw new Error('the window did not fill, or no alert named the offset')
    Object.assign(handled, { healthy: 0, failing: 0 })
    await sleep(1000 * stepSeconds)
    const { healthy, failing } = handled
    const alerts = (await client.admin().listAlerts()).firing.map(({ summary }) => summary).join(' ')
    const figures = [seconds, healthy / stepSeconds, failing / stepSeconds, failing / healthy].map(figure)
    console.log(`| ${figures.join(' | ')} | ${alerts} |`)
    if (failing === 0 && alerts.includes(`offset ${firstFailingOffset}`)) break
  }
  isBroken = false
  await until(() => handled.failing > 1000)
  console.log('The group continued when the key stopped failing.')
  await Promise.all([client.close(), ...running])
  await stop()
}
