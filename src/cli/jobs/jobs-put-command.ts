/**
 * `jobs put` creates jobs from an argument, from each line of a file or stdin, or from the whole input. `jobs put-flow`
 * creates a flow from JSON.
 */
import { createReadStream } from 'node:fs'
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { isRejection } from '../../client/jobs/job-requests.ts'
import { RingMQError } from '../../client/errors/error.ts'
import { JobClient, type NewJob } from '../../client/jobs/job-client.ts'
import { placeOf, type Session } from '../client-session.ts'
import { CliError, describeFailure, usageError } from '../failure.ts'
import { type InputFile, openFile, readInput } from '../terminal/input.ts'
import { parseFlow } from './flow-file.ts'
import { type JobsFlags, parseJobShape } from './job-arguments.ts'
import { jobLines } from './job-lines.ts'
import { printNote } from '../terminal/output.ts'
import { StopSignal } from '../terminal/stop-signal.ts'
import { plural } from '../terminal/table.ts'

/** The size limit of the JSON file for `jobs put-flow`. It leaves room for the JSON around the job bodies. */
const flowFileBytesMax = 64 * 2 ** 20

export async function putJobs (
  session: Session,
  flags: JobsFlags,
  tube: string,
  text: string | undefined
): Promise<void> {
  const { file, whole = false, idempotencyKey, debounceId } = flags
  if (text !== undefined && (file !== undefined || whole)) {
    throw usageError('a body argument cannot be combined with --file or --whole')
  }
  if ((idempotencyKey ?? debounceId) !== undefined && text === undefined && !whole) {
    const flag = idempotencyKey === undefined ? '--debounce-id' : '--idempotency-key'
    throw usageError(`${flag} is for one job; give its text, or use --whole`)
  }
  const shape = parseJobShape(tube, flags)
  const input = file === undefined ? undefined : openFile(file)
  const cluster = text === undefined && input?.isPipe !== false ? session.lastingCluster() : session.cluster
  // Check the connection first, so that the user does not type lines for an unreachable broker.
  await cluster.brokers()

  const stop = new StopSignal()
  const client = new JobClient(cluster)
  /** `count` is the number of jobs stored, and `open` the number in flight. */
  let [count, open] = [0, 0]
  try {
    const bodies = text !== undefined
      ? [[Buffer.from(text)]]
      : whole
      ? [[await wholeOf(inputOf(input, whole, stop.signal), jobBounds.bodyBytesMax)]]
      : jobLines(inputOf(input, whole, stop.signal), input !== undefined)
    for await (const batch of bodies) {
      open = batch.length
      const put = await client.put(batch.map(body => ({ ...shape, body })))
      open = 0
      count += put.length
      for (const job of put) show(job, flags.json, idempotencyKey)
    }
  } catch (error) {
    const { text, code } = stop.code === undefined
      ? describeFailure(error, {
        ...placeOf(session.config),
        ...session.cluster.brokerCount === 1 && { isCluster: false }
      })
      : { text: 'stopped', code: stop.code }
    const isRejected = isRejection(error) || (error instanceof RingMQError && !error.canRetry)
    throw new CliError(`${text}; ${describeStored(count, isRejected ? 0 : open)}`, code)
  } finally {
    stop.release()
  }
}

export async function readFlow (file: string | undefined): Promise<NewJob[]> {
  const input = file === undefined ? process.stdin : createReadStream(openFile(file).path)
  if (file === undefined && process.stdin.isTTY) printNote('type the flow as JSON; Ctrl-D ends')
  return parseFlow(await wholeOf(input, flowFileBytesMax))
}

export async function putFlow ({ cluster }: Session, { json }: JobsFlags, file: string | undefined): Promise<void> {
  const jobs = await readFlow(file)
  show((await new JobClient(cluster).put(jobs)).at(-1)!, json, jobs.at(-1)!.uniqueId)
}

function describeStored (count: number, open: number): string {
  if (count + open === 0) return 'no job is stored'
  return `${plural(count, 'job')} ${count === 1 ? 'is' : 'are'} stored${count === 0 ? '' : ` (lines 1 to ${count})`}` +
    (open === 0 ? '' : `, and perhaps up to ${open} more, which the broker did not acknowledge`)
}

function show (
  { id, isNew }: { readonly id: number, readonly isNew: boolean },
  json = false,
  idempotencyKey = ''
): void {
  console.log(json ? JSON.stringify({ id, isNew }) : String(id))
  if (!isNew && !json) printNote(`job ${id} already has the idempotency key ${idempotencyKey}; no new job was put`)
}

function inputOf (file: InputFile | undefined, isWhole: boolean, signal: AbortSignal): AsyncIterable<Buffer> {
  if (file === undefined && process.stdin.isTTY) {
    console.error(isWhole ? 'Ctrl-D ends the job' : 'one job per line; Ctrl-D ends')
  }
  return readInput(file, signal)
}

async function wholeOf (input: AsyncIterable<Buffer>, bytesMax: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of input) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > bytesMax) throw new RangeError(`the input is longer than ${bytesMax} bytes`)
  }
  return Buffer.concat(chunks, bytes)
}
