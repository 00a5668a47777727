/**
 * Random walks of one part of a broker: they reach in milliseconds what whole brokers come to once in thousands of
 * seeds.
 */
import { runAbortedFilesModel } from './aborted-files-model.ts'
import { runCoordinatorModel } from './coordinator-model.ts'
import { runDeletionsModel } from './deletions-model.ts'
import { runGroupModel } from './group-model.ts'
import { runJoinsModel } from './joins-model.ts'
import { runJournalModel } from './journal-model.ts'
import { runLogModel } from './log-model.ts'
import { runProducersModel } from './producers-model.ts'
import { runReplicasModel } from './replicas-model.ts'
import { runTransactionsModel } from './transactions-model.ts'
import { runVotesModel } from './votes-model.ts'

/** Each says what is wrong, and the last deeds before it; undefined: nothing. */
export const modelTests = {
  log: runLogModel,
  journal: runJournalModel,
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
