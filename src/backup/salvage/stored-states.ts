/** Loads the snapshots of partitions, coordinators and the metadata outside a running broker. */
import { Metadata } from '../../actors/controller/metadata/metadata.ts'
import type { MetadataRecord } from '../../actors/controller/metadata/record.ts'
import { BackupError } from '../../storage/objects/backup-error.ts'
import { decode } from '../../base/encoding/msgpack.ts'
import { isPlainId } from '../../base/plain-name.ts'
import { type InternalTopic, internalTopics } from '../../protocol/domain/internal-topics.ts'
import { LogEntries } from '../../replication/replica/log-entries.ts'
import { type DerivedState, ReplicaState } from '../../replication/replica/replica-state.ts'

export type MetadataEntries = LogEntries<MetadataRecord, Metadata>

/** @throws BackupError  `damaged` if a topic's id is not safe as the name of a folder */
export function metadataEntries (snapshot?: Uint8Array): MetadataEntries {
  const entries: MetadataEntries = new LogEntries(new Metadata([]))
  if (snapshot !== undefined) entries.restore(snapshot)
  for (const id of entries.machine.state.topics.keys()) {
    if (isPlainId(id)) continue
    throw new BackupError(
      'damaged',
      `the metadata is damaged: its topic id ${JSON.stringify(id)} cannot be part of a path`
    )
  }
  return entries
}

/** Loads a replica's snapshot into `owner`. The group's members do not matter, because a restore replaces them. */
export function replicaState (owner: DerivedState, snapshot: Uint8Array | undefined): ReplicaState {
  const state = new ReplicaState({ voters: [], outgoing: [], learners: [] }, owner)
  if (snapshot !== undefined) state.restore(snapshot)
  return state
}

/** Recognizes a coordinator's log without the metadata, by the form of its snapshot, such as `groups-1`. */
export function coordinatorTopicOf (snapshot: Uint8Array | undefined): InternalTopic | undefined {
  let form = ''
  const restore = (bytes: Uint8Array): void => {
    form = String(decode<unknown[]>(bytes)[0])
  }
  replicaState({ apply: () => {}, snapshot: () => new Uint8Array(0), restore }, snapshot)
  return internalTopics.find(({ holds }) => form.startsWith(`${holds}-`))
}
