/**
 * Serves topic lookups for the group coordinators and for the actor that stores Raft votes, which know topics only by
 * id.
 */
import type { Outbox } from '../../runtime/actor.ts'
import type { CheckTopics, ForgetTopic, NameTopics, TopicsNamed } from '../coordinator/groups/messages.ts'
import type { MetadataState } from './metadata/state.ts'
import { metadataTopicId } from './options.ts'

/**
 * Tells the requesting actor which of the given topic ids were deleted. `readMetadata` calls back once `state` includes
 * everything committed so far, or with false if that could not be confirmed.
 */
export function tellDeleted (
  { actor, ids }: CheckTopics,
  state: MetadataState,
  readMetadata: (done: (known: boolean, out: Outbox) => void) => void
): void {
  // An unknown id may belong to a new topic whose record this broker has not replayed yet, so catch up before reporting
  // it as deleted. The id of the metadata log is skipped: it has a stored Raft vote like a partition, but is not a
  // topic.
  const unknown = ids.filter(id => !state.topics.has(id) && id !== metadataTopicId)
  if (unknown.length === 0) return
  readMetadata((known, out) => {
    if (known) {
      for (const id of unknown) if (!state.topics.has(id)) out.tell<ForgetTopic>(actor, { kind: 'forget-topic', id })
    }
  })
}

export function tellNames ({ actor, ids }: NameTopics, { topics }: MetadataState, out: Outbox): void {
  const names = ids.flatMap(id => topics.has(id) ? [[id, topics.get(id)!.name] as const] : [])
  out.tell<TopicsNamed>(actor, { kind: 'topics-named', names })
}
