/** Reads the bodies of jobs from the lines of a file or of stdin. */
import { jobBounds } from '../../protocol/domain/job-bounds.ts'
import { getBOMEncoding } from '../../base/text/text-encoding.ts'
import { checkLines } from '../terminal/input.ts'
import { LineSplitter } from '../terminal/lines.ts'

/** The maximum number of jobs per request. Each request is stored atomically. */
const batchJobsMax = 1000
const utf8MarkBytes = 3
const carriageReturn = 0x0d
const emptyLine = Buffer.alloc(0)

/**
 * Yields the lines in batches, without their \n or \r\n. Each chunk's lines are yielded before the next chunk is read,
 * because a user may be typing.
 * @param isFile  whether to leave out the empty lines at the end, which editors tend to leave there
 */
export async function* jobLines (input: AsyncIterable<Buffer>, isFile: boolean): AsyncGenerator<Buffer[]> {
  let heldEmpty = 0
  function* bodiesOf (lines: Iterable<Buffer>): Generator<Buffer> {
    for (const line of lines) {
      const body = line.at(-1) === carriageReturn ? line.subarray(0, -1) : line
      if (isFile && body.length === 0) heldEmpty++
      else {
        for (; heldEmpty > 0; heldEmpty--) yield emptyLine
        yield body
      }
    }
  }

  const splitter = new LineSplitter(jobBounds.bodyBytesMax)
  let isFirst = true
  for await (const chunk of input) {
    yield* batchesOf(bodiesOf(splitter.lines(isFirst ? withoutMark(chunk) : chunk)))
    isFirst = false
  }
  const last = splitter.last()
  if (last !== undefined) yield* batchesOf(bodiesOf([last]))
}

/** Removes the byte-order mark of UTF-8. @throws CliError  the input cannot be split into lines */
function withoutMark (beginning: Buffer): Buffer {
  checkLines(beginning, true)
  return getBOMEncoding(beginning) === 'utf-8' ? beginning.subarray(utf8MarkBytes) : beginning
}

function* batchesOf (bodies: Iterable<Buffer>): Generator<Buffer[]> {
  let batch: Buffer[] = []
  for (const body of bodies) {
    if (batch.push(body) < batchJobsMax) continue
    yield batch
    batch = []
  }
  if (batch.length > 0) yield batch
}
