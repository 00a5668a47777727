/** Turns that create a topic on one broker. They count its partitions. */
import { setTimeout as sleep } from 'node:timers/promises'
import { Client } from '../../test/support/wire/client.ts'
import { untilIdle, watchUsage } from '../usage.ts'
import type { BenchCase } from './case.ts'

/** @param tailMs  how long the measurement goes on, to include what new partitions do at their first tick */
export function creationCase (name: string, partitions: number, tailMs: number): BenchCase {
  let topics = 0
  return {
    name,
    countsMessages: true,
    warmUpTurns: 1,
    open: ({ port, pids }) => ({
      turn: async () => {
        const topic = `created-${topics++}`
        const client = await Client.connect(port)
        const [used, start] = [watchUsage(pids), performance.now()]
        await client.createTopic(topic, partitions)
        const seconds = (performance.now() - start) / 1000
        await sleep(tailMs)
        const { ranSeconds, helperSeconds, switches } = used()
        await client.deleteTopic(topic)
        client.close()
        await untilIdle(pids)
        const details = {
          'context switches each': switches / partitions,
          "% of CPU in V8's helper threads": 100 * helperSeconds / ranSeconds
        }
        return { count: partitions, seconds, ranSeconds, details }
      }
    })
  }
}
