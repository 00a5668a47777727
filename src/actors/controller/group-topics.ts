/** What group coordinators and the keeper of votes ask about topics, which they know only by id. */
import type { Outbox } from '../../runtime/actor.ts'
import type { CheckTopics, ForgetTopic, NameTopics, TopicsNamed } from '../groups/messages.ts'
import type { MetadataState } from './metadata/state.ts'
import { metadataTopicId } from './options.ts'

/** @param readMetadata  calls back once `state` has all that is committed at this moment; false: nobody could say what that is */
export function tellDeleted (
  { actor, ids }: CheckTopics,
  state: MetadataState,
  readMetadata: (done: (known: boolean, out: Outbox) => void) => void
): void {
  // These may also be too new. The metadata log has a vote like a partition, and is no topic.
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
