// Runs the steps as the variable WORKLOAD says, which holds a `Workload` of ../workload.ts as JSON.
import { RingMQ, startBroker } from 'ringmq'
import * as jobs from 'ringmq/jobs'
import { runSteps } from './steps.mjs'

const workload = JSON.parse(process.env.WORKLOAD)
const broker = workload.broker && await startBroker({ port: 0, loggingLevel: 'warn', ...workload.broker })
const report = await runSteps(RingMQ, jobs, { brokers: broker?.address, ...workload.client }, workload)
console.log(report)
await broker?.close()
// A failed step may have left connections open.
if (/^failed: /m.test(report)) process.exit(1)
