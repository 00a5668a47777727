/**
 * `npm run bench waiting-jobs`: five million jobs that nobody takes, beside beanstalkd: how much memory each costs,
 * and how long after a restart the first one is given out.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { endOfResponse } from './delayed/beanstalkd.ts'
import { Pipeline } from '../test/support/wire/pipeline.ts'
import { benchOptions, figure, Results, wants } from './harness.ts'
import { startJobs } from './job-subjects.ts'
import { startBeanstalkd } from './peers/beanstalkd.ts'
import type { Subject } from '../test/support/programs/subjects.ts'

const options = benchOptions()
const jobs = options.smoke ? 1000 : 5_000_000
const valueBytes = 100
const connections = 4
const inFlight = 250
/** In which a server gives back what it does not need. */
const restMs = options.smoke ? 10 : 10_000

const starters: Record<string, (keepData: boolean) => Promise<Subject>> = {
  beanstalkd: async keepData => await startBeanstalkd('os', keepData),
  ringmq: async keepData => await startJobs({ flush: 'os', keepData })
}

async function ask (port: number, command: string, expected: string, times = 1): Promise<void> {
  const connection = await Pipeline.connect(port, endOfResponse)
  const bytes = Buffer.from(command)
  try {
    for (let left = times; left > 0; left -= inFlight) {
      for (
        const response of await Promise.all(
          Array.from({ length: Math.min(left, inFlight) }, async () => await connection.ask(bytes))
        )
      ) {
        if (!response.toString('latin1', 0, expected.length).startsWith(expected)) {
          throw new Error(response.toString('latin1'))
        }
      }
    }
  } finally {
    connection.close()
  }
}

const results = new Results('waiting-jobs', options)
const table = ['| server | bytes a job | seconds from a restart to the first job |', '|---|---|---|']
for (const [server, start] of Object.entries(starters)) {
  if (!wants(options.servers, server)) continue
  const { bytes, seconds } = await results.measure('waiting-jobs', { server, jobs, valueBytes }, async () => {
    const first = await start(false)
    const put = `put 1024 0 600 ${valueBytes}\r\n${'a'.repeat(valueBytes)}\r\n`
    let bytes = 0
    try {
      await sleep(restMs)
      const emptyBytes = first.server.memory.rssBytes
      await Promise.all(
        Array.from({ length: connections }, async () => await ask(first.port, put, 'INSERTED', jobs / connections))
      )
      await sleep(restMs)
      bytes = first.server.memory.rssBytes - emptyBytes
    } finally {
      await first.stop()
    }
    const began = performance.now()
    const second = await start(true)
    try {
      await ask(second.port, 'reserve\r\n', 'RESERVED')
      return {
        messages: jobs,
        bytes,
        seconds: (performance.now() - began) / 1000,
        peakRssBytes: second.server.memory.peakRssBytes,
        checksum: 'ready'
      }
    } finally {
      await second.stop()
    }
  })
  table.push(`| ${server} | ${figure(bytes / jobs)} | ${figure(seconds)} |`)
}
console.log(table.join('\n'))
process.exit(0)
