/** One copy of all that the release can store: what 50de253 could, and what was added since. */
import * as earlier from '../0.1.0-second/contents.ts'
import { Store } from '../0.1.0-second/store.ts'
import type { Contents, Holds, Prefix } from '../kit/copies.ts'
import type { Clients } from '../kit/installation.ts'
import { readAccess, storeAccess } from './access.ts'
import { type EndHandles, storeEnds } from './log-ends.ts'
import { type MessageHandles, storeMessages } from './messages.ts'
import { storeWorkflows, type WorkflowIds } from './workflows.ts'

export interface Handles extends earlier.Handles, MessageHandles, EndHandles {
  readonly workflows: WorkflowIds
}

/** Replicas compact and apply retention at different times, and the busy topics are written last. */
export const omittedTopics = /^__|-(prices|expired|busy)$/

const isSecured = ({ options }: Clients): boolean => options.sasl !== undefined

export async function store (clients: Clients, prefix: Prefix): Promise<Handles> {
  const handles = await new Store(clients, prefix).everything()
  if (isSecured(clients)) await storeAccess(clients, prefix)
  const [messages, ends, workflows] =
    await Promise.all([storeMessages(clients, prefix), storeEnds(clients, prefix), storeWorkflows(clients.jobs, prefix)])
  return { ...handles, ...messages, ...ends, workflows }
}

export async function readContents (
  clients: Clients, handles: Holds<Handles>['handles'], omitted = omittedTopics
): Promise<Contents> {
  const access = isSecured(clients) ? await readAccess(clients) : {}
  return { ...await earlier.readContents(clients, handles, omitted), ...access }
}
