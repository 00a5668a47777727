/**
 * Stores the Raft terms and votes of all groups on this node. There is one store with one writer, so a group keeps its
 * vote on whichever thread it runs. One write makes the votes of many groups durable, and replies are sent only after
 * it.
 *
 * Votes of deleted topics are dropped, because topic ids are never reused. Votes of partitions that moved away are
 * kept.
 */
import type { Message, Post } from '../../base/effect.ts'
import type { ActorId, MemberId, Term, TopicId } from '../../base/ids.ts'
import type { HardStateStore } from '../../storage/disk/hard-state-store.ts'
import { noMember } from '../raft/configuration.ts'
import type { Actor, Outbox } from '../../runtime/actor.ts'
import type { CheckTopics, ForgetTopic } from './placement-messages.ts'
import type { SaveVote, VotesRequest, VoteRead, VoteSaved } from './vote-messages.ts'

interface VoteWritten extends Message {
  readonly kind: 'vote-written'
  readonly request: SaveVote
  readonly saved: boolean
}

interface VotesCheck extends Message {
  readonly kind: 'votes-check'
}
const votesCheck: VotesCheck = { kind: 'votes-check' }
/** How often the controller is asked which topics were deleted. */
const checkMs = 60_000

type VotesMessage = VotesRequest | VoteWritten | VotesCheck | ForgetTopic

const topicOf = (group: string): TopicId => group.slice(0, group.lastIndexOf('-')) as TopicId

export class Votes implements Actor<VotesMessage> {
  readonly #store: HardStateStore
  readonly #controller: ActorId | undefined
  readonly #isUnsure: boolean
  /** The topics that the controller was last asked to check for deletion, each with its Raft groups. */
  #checked = new Map<TopicId, string[]>()

  /**
   * @param controller  knows which topics were deleted; without it all votes are kept
   * @param isUnsure    whether the store may have lost votes
   */
  constructor (store: HardStateStore, controller?: ActorId, isUnsure = false) {
    this.#store = store
    this.#controller = controller
    this.#isUnsure = isUnsure
  }

  started (out: Outbox): void {
    if (this.#controller !== undefined) out.timer(checkMs, votesCheck)
  }

  receive (message: VotesMessage, out: Outbox): void {
    switch (message.kind) {
      case 'read-vote': {
        const { replyTo, correlation, group } = message
        const { term, vote } = this.#store.get(group) ?? { term: 0 as Term, vote: noMember }
        out.tell<VoteRead>(replyTo, {
          kind: 'vote-read',
          correlation,
          term,
          vote: vote as MemberId,
          isUnsure: this.#isUnsure
        })
        break
      }
      case 'save-vote':
        out.effect({
          run: (post: Post) => {
            const { group, term, vote } = message
            this.#store.save(group, { term, vote }, error => {
              post({ kind: 'vote-written', request: message, saved: error === undefined } as VoteWritten)
            })
          }
        })
        break
      case 'votes-check':
        this.#checked = Map.groupBy(this.#store.groups(), topicOf)
        out.tell<CheckTopics>(this.#controller!, {
          kind: 'check-topics',
          actor: out.self,
          ids: [...this.#checked.keys()]
        })
        out.timer(checkMs, votesCheck)
        break
      case 'forget-topic':
        out.effect({ run: () => this.#store.forget(this.#checked.get(message.id) ?? []) })
        break
      case 'vote-written': {
        const { replyTo, correlation, term, vote } = message.request
        out.tell<VoteSaved>(replyTo, { kind: 'vote-saved', correlation, term, vote, saved: message.saved })
      }
    }
  }

  async close (): Promise<void> {
    await this.#store.close()
  }
}
