/**
 * A rolling restart by the Helm chart's readiness probe, under load, in which one broker has a backlog to copy. It runs
 * once for each thing that can limit the copy. `--rate` is in MB/s, and `--load` in messages of 1 kB per second.
 *
 * `npm run trial rolling-restart -- [--limits link,throttle,quota] [--megabytes 1000] [--rate 20] [--load 1000]
 * [--partitions 30] [--threads 1] [--restarts 3] [--root DIR]`
 */
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { limits, rollingRestart } from './rolling-restart.ts'

const { values } = parseArgs({
  options: {
    limits: { type: 'string', default: limits.join() },
    megabytes: { type: 'string', default: '1000' },
    rate: { type: 'string', default: '20' },
    load: { type: 'string', default: '1000' },
    partitions: { type: 'string', default: '30' },
    threads: { type: 'string', default: '1' },
    restarts: { type: 'string', default: '3' },
    root: { type: 'string' }
  }
})
const chart = readFileSync(new URL('../../../deploy/helm/ringmq/templates/statefulset.yaml', import.meta.url), 'utf8')
const [, period, successes] = /readinessProbe:.*?periodSeconds: (\d+).*?successThreshold: (\d+)/s.exec(chart)!
const [backlogBytes, bytesPerSecond] = [Number(values.megabytes) * 1e6, Number(values.rate) * 1e6]
const mb = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`

for (const name of values.limits.split(',')) {
  const limit = limits.find(known => known === name)
  if (limit === undefined) throw new Error(`--limits ${name}: it must be one of ${limits.join(', ')}`)
  const { copyMs, copiedBytes, inSyncBytes, readBytes, sendMsMax, failures, lost } = await rollingRestart({
    limit,
    backlogBytes,
    bytesPerSecond,
    partitions: Number(values.partitions),
    threads: Number(values.threads),
    messagesPerSecond: Number(values.load),
    probe: { periodMs: 1000 * Number(period), successes: Number(successes) },
    restarts: Number(values.restarts),
    log: step => console.log(`${Math.round(performance.now() / 1000)} s: ${step}`),
    before: values.root,
    after: values.root
  })
  // Current writes are not throttled, so the rate is that of the backlog.
  const rate = 1000 * Math.min(backlogBytes, copiedBytes) / copyMs
  const checks: Array<[boolean, string]> = [
    [inSyncBytes >= backlogBytes, `in sync with ${mb(inSyncBytes)} of a backlog of ${mb(backlogBytes)}`],
    [copiedBytes >= backlogBytes, `ready with ${mb(copiedBytes)}, after ${(copyMs / 1000).toFixed(1)} s`],
    [rate <= 1.05 * bytesPerSecond, `the backlog came at ${mb(rate)}/s, with a limit of ${mb(bytesPerSecond)}/s`],
    [readBytes <= 1.1 * copiedBytes, `the leaders read ${mb(readBytes)}`],
    [sendMsMax <= 3000, `the slowest send took ${Math.round(sendMsMax)} ms`],
    [
      failures.length + lost === 0,
      `${lost} messages were lost, and ${failures.length} sends failed ${failures[0] ?? ''}`
    ]
  ]
  for (const [holds, text] of checks) console.log(`${holds ? 'ok    ' : 'FAILED'} ${limit}: ${text}`)
  if (checks.some(([holds]) => !holds)) process.exitCode = 1
}
