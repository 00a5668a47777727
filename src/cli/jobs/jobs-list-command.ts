/** `jobs list` and `jobs search` show the jobs of a tube by ascending id. */
import { systemClock } from '../../base/clock.ts'
import { searchBounds } from '../../protocol/domain/job-search.ts'
import { JobClient } from '../../client/jobs/job-client.ts'
import { searchSteps } from '../../client/jobs/search-steps.ts'
import { statesOf } from '../../jobs/broker/shown-jobs.ts'
import type { Session } from '../client-session.ts'
import { printJson, printLine, printNote } from '../terminal/output.ts'
import { checkText, checkTubes, type JobsFlags, parseKey, parseState } from './job-arguments.ts'
import { jobsAsText, seenAsJson } from './jobs-view.ts'

export const defaultCount = 20
/** The most jobs in one response, and so in one table. */
export const countMax = 1000

export async function listJobs ({ cluster, config }: Session, flags: JobsFlags, tube: string): Promise<void> {
  checkTubes([tube])
  const [state, key] = [parseState(flags.state), parseKey(flags.key)]
  const client = new JobClient(cluster)
  const wanted = config.count < 0 ? Infinity : config.count
  let cursor: string | undefined
  let listed = 0
  while (listed < wanted) {
    const count = Math.min(wanted - listed, countMax)
    const page = await searchSteps(client, tube, { states: state && statesOf(state), key, cursor }, { count })
    listed += page.jobs.length
    const lines = flags.json === true
      ? page.jobs.map(job => JSON.stringify(seenAsJson(job)))
      : [jobsAsText(page.jobs, systemClock.wallMs())]
    // Waiting for the reader keeps a long list out of memory. The write fails once the reader has gone.
    const text = page.jobs.length === 0 ? '' : `${lines.join('\n')}\n`
    if (await new Promise(resolve => process.stdout.write(text, resolve))) return
    cursor = page.cursor
    if (cursor !== undefined) continue
    if (listed === 0 && flags.json !== true) {
      printLine(`tube ${tube} has no ${state ? `${state} ` : ''}jobs${key ? ` with the key ${key}` : ''}`)
    }
    return
  }
}

export async function searchJobs (
  { cluster, config }: Session,
  flags: JobsFlags,
  tube: string,
  text: string
): Promise<void> {
  checkTubes([tube])
  checkText('text', text, searchBounds.textBytesMax)
  const state = parseState(flags.state)
  const search = { text, states: statesOf(state), withFinished: state !== undefined, key: parseKey(flags.key) }
  const count = config.count < 0 ? defaultCount : Math.min(config.count, countMax)
  const { jobs, cursor } = await searchSteps(new JobClient(cluster), tube, search, { count: count + 1 })
  const isComplete = cursor === undefined && jobs.length <= count
  if (flags.json === true) printJson(jobs.slice(0, count).map(seenAsJson))
  else if (jobs.length === 0 && isComplete) {
    printLine(`no ${state ?? 'unfinished'} job of tube ${tube} contains this text`)
  } else console.log(jobsAsText(jobs.slice(0, count), systemClock.wallMs()))
  const more = count < countMax ? `, or see up to ${countMax} with --count N` : ''
  if (!isComplete) printNote(`more jobs may match; use a longer text${more}`)
}
