/** `jobs empty` cancels the jobs of a tube that are not running, as the job library does. */
import { RingMQError } from '../../client/errors/error.ts'
import { storageOn } from '../../jobs/broker/broker-storage.ts'
import { JobQueue } from '../../jobs/job-queue.ts'
import { states } from '../../jobs/queue/emptying.ts'
import type { Session } from '../client-session.ts'
import { printJson, printLine } from '../terminal/output.ts'
import { plural } from '../terminal/table.ts'
import { checkTubes, type JobsFlags, parseKey, parseState } from './job-arguments.ts'
import { confirm } from '../terminal/confirm.ts'

export async function emptyTube (session: Session, flags: JobsFlags, tube: string): Promise<void> {
  checkTubes([tube])
  const [state, key] = [parseState(flags.state, states), parseKey(flags.key)]
  const noun = state === undefined ? 'job' : `${state} job`
  const chosen = `every ${noun} of tube ${tube}${key === undefined ? '' : ` with the key ${key}`}`
  await confirm(session, flags, `remove ${chosen} that is not running, and cancel its flow`)
  const queue = await new JobQueue({ storage: storageOn(async () => session.cluster) }).start()
  try {
    const removed = await queue.empty(tube, { state, key })
    if (flags.json === true) printJson({ tube, removed })
    else printLine(`${plural(removed, noun)} of tube ${tube} ${removed === 1 ? 'was' : 'were'} removed`)
  } catch (error) {
    // The library wraps the client's error, which chooses the exit code.
    throw error instanceof RingMQError && error.cause instanceof RingMQError ? error.cause : error
  } finally {
    await queue.close()
  }
}
