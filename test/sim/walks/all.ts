/** Random walks of one part of a broker: they reach in milliseconds what whole brokers come to once in thousands of seeds. */
import { walkAbortedFiles } from './aborted-files-walk.ts'
import { walkCoordinator } from './coordinator-walk.ts'
import { walkDeletions } from './deletions-walk.ts'
import { walkGroup } from './group-walk.ts'
import { walkJoins } from './joins-walk.ts'
import { walkLog } from './log-walk.ts'
import { walkProducers } from './producers-walk.ts'
import { walkReplicas } from './replicas-walk.ts'
import { walkTransactions } from './transactions-walk.ts'
import { walkVotes } from './votes-walk.ts'

/** Each says what is wrong, and the last deeds before it; undefined: nothing. */
export const walks = {
  log: walkLog,
  producers: walkProducers,
  transactions: walkTransactions,
  aborted: walkAbortedFiles,
  coordinator: walkCoordinator,
  joins: walkJoins,
  votes: walkVotes,
  group: walkGroup,
  replicas: walkReplicas,
  deletions: walkDeletions
} as const satisfies Record<string, (seed: number) => Promise<string | undefined>>

export type WalkName = keyof typeof walks
