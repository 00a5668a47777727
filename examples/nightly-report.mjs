// A report each night at 02:30 in Berlin. The broker runs in this process, so that three nights pass in a moment.
// `node nightly-report.mjs`
import { RingMQ, startBroker } from 'ringmq'

const broker = await startBroker({ dataDir: 'memory', port: 0, clock: 'manual' })
const client = new RingMQ({ brokers: [broker.address] })
const timeZone = 'Europe/Berlin'

// Every instance of a service can do this when it starts: there is still one schedule, and one message each night.
const setSchedule = () =>
  client.delayedProducer().setSchedule(
    'nightly',
    { topic: 'reports', value: 'sales' },
    { cron: '30 2 * * *', timeZone }
  )

for (let night = 0; night < 3; night++) {
  const { nextRuns: [next] } = await setSchedule()
  await broker.clock.advance(next.at - broker.clock.now)
}

// The tick says which night a message is for, even if an outage has made it late.
let count = 0
for await (const { headers } of client.reader({ topic: 'reports' })) {
  const tick = new Date(Number(headers['ringmq-tick']))
  const [day, time] = tick.toLocaleString('sv', { timeZone, dateStyle: 'short', timeStyle: 'short' }).split(' ')
  console.log(`report of ${day}, started at ${time} in Berlin`)
  if (++count === 3) break
}
await client.close()
await broker.close()
