/**
 * Stores the Raft terms and votes of all groups on this node. There is one store with one writer, so a group keeps its
 * vote on whichever thread it runs. One write makes the votes of many groups durable, and replies are sent only after
 * it.
 *
 * Votes of deleted topics are dropped, because topic ids are never reused. Votes of partitions that moved away are
 * kept.
 */
import type { Message, Post } from '../base/effect.ts'
import type { ActorId, RaftGroupKey, MemberId, Term, TopicId } from '../base/ids.ts'
import { isDiskFull } from '../disk/disk.ts'
import type { HardStateStore } from '../disk/hard-state-store.ts'
import { noMember } from '../raft/configuration.ts'
import type { Actor, Outbox } from '../runtime/actor.ts'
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
  readonly #spendReserve: () => Promise<void>
  readonly #controller: ActorId | undefined
  readonly #isUnsure: boolean
  /** The topics that the controller was last asked to check for deletion, each with its Raft groups. */
  #checked = new Map<TopicId, string[]>()
  /** For each group with saves in flight, the newest request and the number of requests. */
  readonly #inFlight = new Map<RaftGroupKey, { newest: SaveVote, count: number }>()

  /**
   * @param spendReserve  frees the disk space that is reserved for votes
   * @param controller    knows which topics were deleted; without it all votes are kept
   * @param isUnsure      whether the store may have lost votes
   */
  constructor (store: HardStateStore, spendReserve: () => Promise<void>, controller?: ActorId, isUnsure = false) {
    this.#store = store
    this.#spendReserve = spendReserve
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
        this.#began(message)
        out.effect({
          run: (post: Post) => {
            this.#save(message).then(
              () => post({ kind: 'vote-written', request: message, saved: true } as VoteWritten),
              () => post({ kind: 'vote-written', request: message, saved: false } as VoteWritten)
            )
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
        const { replyTo, correlation, group, term, vote } = message.request
        this.#ended(group)
        out.tell<VoteSaved>(replyTo, { kind: 'vote-saved', correlation, term, vote, saved: message.saved })
      }
    }
  }

  async close (): Promise<void> {
    await this.#store.close()
  }

  #began (request: SaveVote): void {
    const open = this.#inFlight.get(request.group)
    if (open === undefined) this.#inFlight.set(request.group, { newest: request, count: 1 })
    else {
      open.newest = request
      open.count++
    }
  }

  #ended (group: RaftGroupKey): void {
    const open = this.#inFlight.get(group)!
    if (--open.count === 0) this.#inFlight.delete(group)
  }

  /**
   * Saves a vote, using the reserved space if the disk is full: a partition must be able to elect a leader, if only to
   * serve reads.
   */
  async #save (request: SaveVote): Promise<void> {
    const { group, term, vote } = request
    const once = async (): Promise<void> =>
      await new Promise((resolve, reject) => {
        this.#store.save(group, { term, vote }, error => error === undefined ? resolve() : reject(error))
      })
    try {
      await once()
    } catch (error) {
      if (!isDiskFull(error)) throw error
      await this.#spendReserve()
      // Do not retry if the group has since asked to save a newer vote, because the retry could overwrite that vote.
      if (this.#inFlight.get(group)?.newest !== request) throw error
      await once()
    }
  }
}
