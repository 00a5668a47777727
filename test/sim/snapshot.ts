/**
 * Reads what a replica's snapshot says: see src/replication/replica/replica-state.ts and src/actors/partition/partition-state.ts.
 */
import { PartitionState } from '../../src/actors/partition/partition-state.ts'
import { decode } from '../../src/base/encoding/msgpack.ts'
import type { ConfigurationEntry } from '../../src/replication/raft/configurations.ts'

type GroupSnapshot = readonly [form: string, entries: readonly ConfigurationEntry[], owner: Uint8Array]

export interface SequencePlace {
  readonly producerId: number
  readonly baseSequence: number
  readonly baseOffset: number
}

/** Who is in the group. */
export function configurationsIn (snapshot: Uint8Array): readonly ConfigurationEntry[] {
  return decode<GroupSnapshot>(snapshot)[1]
}

/** What the owner of the replica has kept, its form first; none: it has none. */
export function ownerIn (snapshot: Uint8Array): readonly unknown[] {
  const owner = decode<GroupSnapshot>(snapshot)[2]
  let fields = owner.length === 0 ? [] : decode<readonly unknown[]>(owner)
  while (fields[0] === 'partition-4' || fields[0] === 'partition-6') {
    fields = decode(fields.findLast(field => field instanceof Uint8Array)!)
  }
  return fields
}

/** Returns the state that a partition would restore. */
export function partitionStateIn (snapshot: Uint8Array): PartitionState {
  const state = new PartitionState()
  state.restore(decode<GroupSnapshot>(snapshot)[2])
  return state
}

/** Where the newest batches of a partition's producers stand; none: it is another kind of group. */
export function sequencesIn (snapshot: Uint8Array): SequencePlace[] {
  const [form, producers] = ownerIn(snapshot)
  if (form !== 'partition-1' && form !== 'partition-2') return []
  const [, ...saved] = decode<
    [number, ...Array<readonly [id: number, epoch: number, timestamp: number, batches: readonly number[]]>]
  >(producers as Uint8Array)
  return saved.flatMap(([producerId, , , batches]) => {
    const places: SequencePlace[] = []
    for (let i = 0; i + 3 < batches.length; i += 4) {
      places.push({ producerId, baseSequence: batches[i]!, baseOffset: batches[i + 2]! })
    }
    return places
  })
}
