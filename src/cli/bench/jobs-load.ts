/** The jobs workload: each connection repeatedly puts, reserves and deletes a job over beanstalkd's protocol. */
import { systemClock } from '../../base/clock.ts'
import { Beanstalk } from './beanstalk.ts'
import type { ThreadCounts } from './counts.ts'
import { ownConnections, type ThreadLoad } from './load.ts'
import { LoadThrottle } from './load-throttle.ts'
import { sampleText } from './sample-text.ts'

export async function doJobs (load: ThreadLoad, counts: ThreadCounts): Promise<void> {
  const { timeoutMs, topic: tube, valueBytes, rate, connections } = load
  const put = `put 0 0 60 ${valueBytes}\r\n${sampleText(valueBytes)}`
  const reserve = `reserve-with-timeout ${Math.ceil(timeoutMs / 2000)}`
  await Promise.all(
    ownConnections(load).map(async () => {
      const queue = new Beanstalk(load, timeoutMs)
      try {
        await queue.request(`use ${tube}`, 'USING')
        await queue.request(`watch ${tube}`, 'WATCHING')
        await queue.request('ignore default', 'WATCHING')
        const turn = new LoadThrottle(rate / connections, counts).sender()
        for (let sinceMs; (sinceMs = await turn()) !== undefined;) {
          await queue.request(put, 'INSERTED')
          const [, id] = await queue.request(reserve, 'RESERVED')
          await queue.request(`delete ${id}`, 'DELETED')
          counts.add(1, valueBytes, systemClock.monotonicMs() - sinceMs)
        }
      } finally {
        queue.close()
      }
    })
  )
}
