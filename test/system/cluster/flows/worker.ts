/** A process that runs the jobs of flows until it is killed. Its arguments are its name, a seed and the brokers. */
import { writeSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { seededRandom } from '../../../../src/base/prng.ts'
import { RingMQError } from '../../../../src/client/errors/error.ts'
import { BrokerStorage } from '../../../../src/jobs/broker/broker-storage.ts'
import type { StoredJob } from '../../../../src/jobs/storage/storage.ts'
import { type FlowResult, flowTopics, type Report } from './reports.ts'

const lanes = 8
const jobsPerClaim = 8
const workMsMax = 100
/** One run in this many buries its job, and one releases it. */
const failureOdds = 50

const [worker, seed, ...brokers] = process.argv.slice(2)
const random = seededRandom(Number(seed))
const below = (end: number): number => Math.floor(random.next() * end)
const storage = new BrokerStorage({ brokers })
let claims = 0

/** The write is synchronous, so that no report is lost when the process is killed. */
function report (what: Report): void {
  writeSync(1, `${JSON.stringify(what)}\n`)
}

async function work (job: StoredJob, token: string): Promise<void> {
  const name = job.body.toString()
  const run = `${token}/${job.id}`
  const children = await storage.children(job.id)
  if (children.some(({ state }) => state === 'pending' || state === 'buried')) report({ kind: 'early', name, run })
  await pause(below(workMsMax))
  const failure = below(failureOdds)
  if (failure === 0) report({ kind: 'burying', name, run })
  if (failure <= 1) {
    const outcome = failure === 0 ? { to: 'buried' } as const : { to: 'ready', delayMs: 0 } as const
    await storage.finish(job, token, { ...outcome, error: run })
    return
  }
  const result: FlowResult = {
    run,
    children: children.map(child => child.result === undefined ? child.state : JSON.parse(child.result.toString()))
  }
  report({ kind: 'finishing', name, run })
  if (await storage.finish(job, token, { to: 'deleted', result: Buffer.from(JSON.stringify(result)) })) {
    report({ kind: 'completed', name, run })
  }
}

/** A job whose call has failed returns after its TTR. Any other error ends the process, and fails the test. */
async function bear (error: unknown): Promise<void> {
  if (!(error instanceof RingMQError && error.code === 'UNAVAILABLE')) throw error
  await pause(workMsMax)
}

async function lane (): Promise<never> {
  const { signal } = new AbortController()
  for (;;) {
    const token = `${worker}/${++claims}`
    const jobs = await storage.claim(flowTopics, jobsPerClaim, token, signal).catch(bear) ?? []
    await Promise.all(jobs.map(async job => await work(job, token).catch(bear)))
  }
}

// The test holds the other end of the pipe, so no worker outlives it.
process.stdin.resume().on('close', () => process.exit())
while (!await storage.open().then(() => true, bear));
await Promise.all(Array.from({ length: lanes }, lane))
