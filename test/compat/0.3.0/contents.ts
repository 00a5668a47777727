/** One copy of all that the release can store: what 0727fdaa could, and what was added since. */
import * as earlier from '../0.2.0/contents.ts'
import { checkLimits, checkWorkflows } from '../0.2.0/workflows.ts'
import { arrive } from '../0.1.0-second/checks.ts'
import { createTopic } from '../0.1.0-second/store.ts'
import type { Checks, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { type Rebalance, storeRebalance } from './consumer-groups.ts'
import { checkControl, type ControlIds, storeControl } from './job-control.ts'
import { type ShareHandles, storeShares } from './share-groups.ts'

export interface Handles extends earlier.Handles, ShareHandles {
  readonly rebalance: Rebalance
  readonly control: ControlIds
}

export async function store (clients: Clients, prefix: Prefix): Promise<Handles> {
  const handles = await earlier.store(clients, prefix)
  const [delayed, topic] = [clients.sdk.delayedProducer(), await createTopic(clients, `${prefix}-digests`)]
  await delayed.setSchedule('paused', { topic, value: 'digest' }, { every: '1d' })
  await delayed.pauseSchedule({ topic, name: 'paused' })
  return {
    ...handles,
    ...await storeShares(clients, prefix),
    rebalance: await storeRebalance(clients, prefix),
    control: await storeControl(clients.jobs, prefix)
  }
}

/** These hold both in the release's folders and after a restore. */
export const jobsAndSchedulesAtOnce: Checks<Handles> = {
  async 'jobs keep their results, flows, limits, debounce ids and pauses' (t, { jobs, prefix, handles }) {
    await checkWorkflows(t, jobs, prefix, handles.workflows)
    await checkLimits(t, jobs, prefix)
    await checkControl(t, jobs, prefix, handles.control)
  },

  async 'schedules keep their owners, and one of messages its pause' (t, { sdk, jobs, options, prefix }) {
    const [delayed, name] = [sdk.delayedProducer(), { topic: `${prefix}-digests`, name: 'paused' }]
    const [ofMessages, ofJobs] = [await delayed.getSchedule(name), await jobs.findSchedule!(`${prefix}-hourly`)]
    const owner = options.sasl && 'User:admin'
    t.same([ofMessages!.isPaused, ofMessages!.owner, ofJobs!.owner], [true, owner, owner])
    await delayed.triggerSchedule(name)
    await arrive(t, sdk, name.topic, ['digest'])
  }
}
