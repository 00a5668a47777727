/** A short round of `npm run trial growth`, with a load of each protocol. Together they ask for gigabytes. */
import t from 'tap'
import { round } from './rounds.ts'
import { trafficLoads } from './traffic-loads.ts'

const timeout = 600_000
const skip = process.platform !== 'linux' && 'it needs /proc'

t.test('a broker of 512 MiB serves a healthy client beside clients that stall', { timeout, skip }, async t => {
  const names = ['unread-fetches', 'unread-jobs', 'stalled-uploads', 'beanstalkd-peeks', 'http-headers'] as const
  await round(t, { memoryMib: 512, threads: 1, seconds: 8, share: 1 / 8 }, names.map(name => trafficLoads[name]))
})
