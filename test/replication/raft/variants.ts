/** The Raft machine with small changes to its text. */
import { type Change, makeVariant } from '../../support/variants.ts'
import type { Machine } from './kit.ts'

export type { Change }

export async function loadVariant (changes: readonly Change[] = []): Promise<Machine> {
  const load = makeVariant(['replication/raft'], changes)
  const { Raft } = await load<Pick<Machine, 'Raft'>>('replication/raft/raft.ts')
  const { Configurations } = await load<Pick<Machine, 'Configurations'>>('replication/raft/configurations.ts')
  return { Raft, Configurations }
}
