/**
 * `jobs put` creates jobs from an argument, from each line of a file or stdin, or from the whole input. `jobs put-flow`
 * creates a flow from JSON.
 */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { isRejection } from '../../client/jobs/job-requests.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { JobClient, type NewJob } from '../../client/jobs/job-client.ts'
import { placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, usageError } from '../failure.ts'
import { readLines, readWhole } from '../terminal/bodies.ts'
import type { Line } from '../terminal/lines.ts'
import { checkInputFlags, type InputFlags, openFile, readAll, readInput } from '../terminal/input.ts'
import { parseFlow } from './flow-file.ts'
import { type JobsFlags, parseJobShape } from './job-arguments.ts'
import { printNote } from '../terminal/output.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'

/** The size limit of the JSON file for `jobs put-flow`. It leaves room for the JSON around the job bodies. */
const flowFileBytesMax = 64 * 2 ** 20
/** The maximum number of jobs per request. Each request is stored atomically. */
const batchJobsMax = 1000

export async function putJobs (
  session: Session,
  flags: JobsFlags & InputFlags,
  tube: string,
  text: string | undefined
): Promise<void> {
  const { file, whole = false, idempotencyKey, debounceId } = flags
  checkInputFlags(text, flags)
  if ((idempotencyKey ?? debounceId) !== undefined && text === undefined && !whole) {
    const flag = idempotencyKey === undefined ? '--debounce-id' : '--idempotency-key'
    throw usageError(`${flag} is for one job; give its text, or use --whole`)
  }
  const shape = parseJobShape(tube, flags)
  const input = openFile(file)
  const cluster = text === undefined && input?.isPipe !== false ? session.lastingCluster() : session.cluster
  // Check the connection first, so that the user does not type lines for an unreachable broker.
  await cluster.brokers()

  const stop = new StopSignal()
  const client = new JobClient(cluster)
  async function* batches (): AsyncGenerator<Line[]> {
    if (text !== undefined) return yield [{ bytes: Buffer.from(text), number: 1 }]
    const chunks = readInput(input, stop.signal, whole ? 'all lines are one job' : 'one job per line')
    const options = { ...flags, bytesMax: jobBounds.bodyBytesMax }
    if (whole) return yield [{ bytes: await readWhole(chunks, options), number: 1 }]
    for await (const lines of readLines(chunks, options)) {
      for (let at = 0; at < lines.length; at += batchJobsMax) yield lines.slice(at, at + batchJobsMax)
    }
  }
  /** `count` is the number of jobs stored, and `open` the number in flight. */
  let [count, open, lastLine] = [0, 0, 0]
  try {
    for await (const batch of batches()) {
      stop.signal.throwIfAborted()
      open = batch.length
      const put = await client.put(batch.map(({ bytes }) => ({ ...shape, body: bytes })))
      open = 0
      count += put.length
      lastLine = batch.at(-1)!.number
      show(put, flags.json, idempotencyKey)
    }
  } catch (error) {
    const { text, code } = stop.code === undefined
      ? describeFailure(error, {
        ...placeOf(session.config),
        ...session.cluster.brokerCount === 1 && { isCluster: false }
      })
      : { text: 'stopped', code: stop.code }
    const isRejected = isRejection(error) || (error instanceof RingMQError && !error.canRetry)
    throw new CliError(`${text}; ${describeStored(count, isRejected ? 0 : open, lastLine)}`, code)
  } finally {
    stop.release()
  }
}

export async function readFlow (file: string | undefined): Promise<NewJob[]> {
  const input = readInput(openFile(file), new AbortController().signal, 'type the flow as JSON')
  return parseFlow(await readAll(input, flowFileBytesMax))
}

export async function putFlow ({ cluster }: Session, { json }: JobsFlags, file: string | undefined): Promise<void> {
  const jobs = await readFlow(file)
  show((await new JobClient(cluster).put(jobs)).slice(-1), json, jobs.at(-1)!.uniqueId)
}

function describeStored (count: number, open: number, lastLine: number): string {
  if (count + open === 0) return 'no job is stored'
  return `${plural(count, 'job')} ${count === 1 ? 'is' : 'are'} stored${
    count === 0 ? '' : ` (lines 1 to ${lastLine})`
  }` +
    (open === 0 ? '' : `, and perhaps up to ${open} more, which the broker did not acknowledge`)
}

/** Prints all ids in one write, because a system call for each would take longer than storing the jobs. */
function show (
  jobs: ReadonlyArray<{ readonly id: number, readonly isNew: boolean }>,
  json = false,
  idempotencyKey = ''
): void {
  console.log(jobs.map(({ id, isNew }) => json ? JSON.stringify({ id, isNew }) : id).join('\n'))
  const known = jobs.find(({ isNew }) => !isNew)
  if (known && !json) printNote(`job ${known.id} already has the idempotency key ${idempotencyKey}; no new job was put`)
}
