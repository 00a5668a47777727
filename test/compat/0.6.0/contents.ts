/** One copy of all that the release can store: what b8a61d40 could, and what was added since. */
import * as earlier from '../0.5.0/contents.ts'
import type { Archive } from '../kit/archive.ts'
import type { Checks, Contents, Holds, Prefix } from '../kit/copies.ts'
import type { Clients, Package } from '../kit/installation.ts'
import { type GraceIds, storeGrace } from './grace.ts'
import {
  checkDueJobs, checkEndedHold, checkKeyLimits, checkWaitingJobs, storeKeyLimits, storeWaitingJobs, type WaitingIds
} from './jobs.ts'
import { retriesContinue, retriesRestored, retriesTwoDaysLater, storeRetries } from './retries.ts'

export interface Handles extends earlier.Handles {
  readonly waiting: WaitingIds
  readonly inGrace: GraceIds
}

export async function store ({ library }: Package, clients: Clients, prefix: Prefix): Promise<Handles> {
  // The deletions come first, so that the brokers have noted them before they stop.
  const inGrace = await storeGrace(clients, prefix)
  const handles = await earlier.store(clients, prefix)
  await Promise.all([storeRetries(clients, prefix), storeKeyLimits(clients.jobs, prefix)])
  return { ...handles, inGrace, waiting: await storeWaitingJobs(library, clients.jobs, prefix) }
}

/** The groups of aborted transactions have no offsets, so they expire ten minutes after they were written. */
const withoutPassingGroups = (contents: Contents): Contents =>
  ({ ...contents, groups: Object.fromEntries(Object.entries(contents.groups).filter(([name]) => !name.endsWith('-aborted'))) })

export const readContents = async (clients: Clients, handles: Holds<Handles>['handles']): Promise<Contents> =>
  withoutPassingGroups(await earlier.readContents(clients, handles))

export function readHolds<More = unknown> (archive: Archive, name: string): Holds<Handles> & More {
  const holds = archive.readJson<Holds<Handles> & More>(name)
  return { ...holds, contents: withoutPassingGroups(holds.contents) }
}

/** The checks of what was new in the release. These hold both in its folders and after a restore. */
const kept: Checks<Handles> = {
  async 'a key keeps its rate, and another its hold' (t, { jobs, prefix }) {
    await checkKeyLimits(t, jobs, prefix)
  },

  async "a task's jobs go on waiting" (t, { jobs, prefix, handles }) {
    await checkWaitingJobs(t, jobs, prefix, handles.waiting)
  }
}

export const restored: Checks<Handles> = { ...kept, ...retriesRestored }
export const atOnce: Checks<Handles> = { ...kept, ...retriesContinue }
export const twoDaysLater: Checks<Handles> = {
  ...retriesTwoDaysLater,

  async 'a hold has ended' (t, { jobs, prefix }) {
    await checkEndedHold(t, jobs, prefix)
  },

  async "a task's jobs run with their counts" (t, { jobs, prefix }) {
    await checkDueJobs(t, jobs, prefix)
  }
}
