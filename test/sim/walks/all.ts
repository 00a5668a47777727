/** Random walks of one part of a broker: they reach in milliseconds what whole brokers come to once in thousands of seeds. */
import { runAbortedFilesModel } from './aborted-files-walk.ts'
import { runCoordinatorModel } from './coordinator-walk.ts'
import { runDeletionsModel } from './deletions-walk.ts'
import { runGroupModel } from './group-walk.ts'
import { runJoinsModel } from './joins-walk.ts'
import { runLogModel } from './log-walk.ts'
import { runProducersModel } from './producers-walk.ts'
import { runReplicasModel } from './replicas-walk.ts'
import { runTransactionsModel } from './transactions-walk.ts'
import { runVotesModel } from './votes-walk.ts'

/** Each says what is wrong, and the last deeds before it; undefined: nothing. */
export const modelTests = {
  log: runLogModel,
  producers: runProducersModel,
  transactions: runTransactionsModel,
  aborted: runAbortedFilesModel,
  coordinator: runCoordinatorModel,
  joins: runJoinsModel,
  votes: runVotesModel,
  group: runGroupModel,
  replicas: runReplicasModel,
  deletions: runDeletionsModel
} as const satisfies Record<string, (seed: number) => Promise<string | undefined>>

export type ModelTestName = keyof typeof modelTests
