/** How today's brokers continue what the release stored. */
import { accessAtOnce } from '../0.2.0/access.ts'
import { endsAtOnce } from '../0.2.0/log-ends.ts'
import { messagesAtOnce, messagesTwoDaysLater } from '../0.2.0/messages.ts'
import { checkDueWorkflows } from '../0.2.0/workflows.ts'
import * as earlier from '../0.1.0-second/checks.ts'
import type { Checks } from '../kit/copies.ts'
import { rebalanceAtOnce } from './consumer-groups.ts'
import { type Handles, jobsAndSchedulesAtOnce } from './contents.ts'
import { checkDueControl } from './job-control.ts'
import { sharesAtOnce, sharesRestored, sharesTwoDaysLater } from './share-groups.ts'

/** The checks of what was new in the release. */
export const atOnce: Checks<Handles> =
  { ...endsAtOnce, ...jobsAndSchedulesAtOnce, ...rebalanceAtOnce, ...sharesAtOnce }
export const twoDaysLater: Checks<Handles> = {
  ...sharesTwoDaysLater,
  async 'schedules put their jobs, kept jobs expire, and a debounced one runs' (t, { jobs, prefix, handles }) {
    await checkDueWorkflows(t, jobs, prefix, handles.workflows)
    await checkDueControl(t, jobs, prefix, handles.control)
  }
}

/** These add the checks of older features, which take long, and run on the single broker only. */
export const allAtOnce: Checks<Handles> = { ...earlier.atOnce, ...messagesAtOnce, ...atOnce }
export const allTwoDaysLater: Checks<Handles> = { ...earlier.twoDaysLater, ...messagesTwoDaysLater, ...twoDaysLater }

export const restored: Checks<Handles> =
  { ...accessAtOnce, ...messagesAtOnce, ...jobsAndSchedulesAtOnce, ...sharesRestored }
