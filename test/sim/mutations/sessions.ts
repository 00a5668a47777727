/** Bugs in the subscriptions of fetch sessions. */
import { Reads } from '../../../src/actors/partition/reading/reads.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { FetchSession } from '../../../src/net/kafka/fetch-session.ts'
import type { Reply, Undeliverable } from '../../../src/runtime/actor.ts'
import { type Mutation, override } from './mutation.ts'

const dropReplies = (drops: (reply: Reply, session: FetchSession) => boolean) => () =>
  override(FetchSession.prototype, 'woken', truth =>
    function (this: FetchSession, part, reply) {
      if (!drops(reply, this)) truth.call(this, part, reply)
    })

export const sessions: readonly Mutation[] = [
  {
    name: 'watch-misses-commit',
    bug: 'a session ignores a commit between two fetches',
    scenario: 'watched-move',
    inject: dropReplies((reply, session) => reply.kind === 'fetched' && !session.isFetching)
  },
  {
    name: 'watch-misses-move',
    bug: 'a session does not subscribe to a partition again after its move to another thread',
    scenario: 'watched-move',
    inject: dropReplies(reply => (reply as Undeliverable).reason === 'moved')
  },
  {
    name: 'watch-misses-leader',
    bug: 'a deposed leader keeps its subscriptions',
    scenario: 'watched-election',
    inject: () => override(Reads.prototype, 'hasNews', truth =>
      function (this: Reads, fetch) {
        return this.fetchProblem(fetch) === ErrorCode.NONE && truth.call(this, fetch)
      })
  },
  {
    name: 'watch-misses-revocation',
    bug: 'a change of the ACLs is checked only against the partitions without a subscription',
    scenario: 'watched-revocation',
    inject: () => override(FetchSession.prototype, 'topics', truth =>
      function (this: FetchSession) {
        return truth.call(this).filter(({ parts }) =>
          parts.values().some(({ subscription }) => subscription === undefined)
        )
      })
  }
]
