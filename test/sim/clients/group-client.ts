/**
 * Asks the coordinator of one group, whoever that is at the moment; commits and fetches offsets, and tells the
 * invariants what came of it.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite } from '../../../src/protocol/api.ts'
import { offsetCommit } from '../../../src/protocol/apis/offset-commit.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import type { Commit } from '../group-observations.ts'
import type { Invariant } from '../invariant.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import type { Response, SimClient } from './sim-client.ts'

export interface GroupClientOptions {
  readonly client: SimClient
  readonly group: string
  readonly tell: (what: (invariant: Invariant) => void) => void
  /** Each commit of a run has its own. */
  readonly nextOffset: () => number
}

/** Under what a client commits. */
export interface Standing {
  readonly generation: number
  readonly memberId: string
}

export const noMember: Standing = { generation: -1, memberId: '' }

const commitVersion = 9
const fetchVersion = 9

export class GroupClient {
  readonly client: SimClient
  readonly group: string
  readonly #options: GroupClientOptions
  readonly #coordinator: Coordinator

  constructor (options: GroupClientOptions) {
    this.#options = options
    this.client = options.client
    this.group = options.group
    this.#coordinator = new Coordinator(options.client, CoordinatorKey.group, options.group)
  }

  tell (what: (invariant: Invariant) => void): void {
    this.#options.tell(what)
  }

  /** Asks when it has found the coordinator, however long that takes. `done` may be told that there is no answer. */
  ask<A extends AnyApi> (
    api: A,
    version: number,
    request: () => RequestToWrite<A>,
    errorOf: (response: NonNullable<Response<A>>) => number,
    done: (response: Response<A>) => void,
    timeoutMs?: number
  ): void {
    this.#coordinator.ask(api, version, request, errorOf, done, timeoutMs)
  }

  /** `done` is told what the coordinator said; undefined: nobody knows what became of it. */
  commit (
    { generation, memberId }: Standing,
    partitions: readonly number[],
    done: (errorCode: number | undefined) => void
  ): void {
    const { client, group } = this
    let commits: Commit[] = []
    this.ask(
      offsetCommit,
      commitVersion,
      () => {
        commits = partitions.map(partition => ({
          group,
          partition,
          offset: this.#options.nextOffset(),
          generation,
          sentMs: client.world.nowMs,
          countsFromMs: Infinity,
          rejected: false
        }))
        for (const commit of commits) this.tell(invariant => invariant.commits?.(commit))
        const entries = commits.map(({ partition, offset }) => ({
          index: partition,
          committedOffset: offset,
          committedMetadata: ''
        }))
        return {
          groupId: group,
          generationIdOrMemberEpoch: generation,
          memberId,
          topics: [{ name: client.topic, partitions: entries }]
        }
      },
      ({ topics }) => topics[0]!.partitions[0]!.errorCode,
      response => {
        for (const [at, commit] of commits.entries()) {
          this.#onResponse(commit, response?.topics[0]?.partitions[at]?.errorCode)
        }
        done(response?.topics[0]?.partitions[0]?.errorCode)
      }
    )
  }

  #onResponse (commit: Commit, errorCode: number | undefined): void {
    const { client } = this
    client.world.note(
      'commit',
      0,
      () =>
        `${client.name}: ${commit.offset} for ${commit.group}/${commit.partition} in generation ${commit.generation}: ${
          errorCode ?? 'no answer'
        }`
    )
    if (errorCode === ErrorCode.NONE) {
      commit.countsFromMs = Math.min(commit.countsFromMs, client.world.nowMs)
      this.tell(invariant => invariant.committed?.(commit))
    } else if (errorCode !== undefined) commit.rejected = isRejection(errorCode)
  }

  /** `done` is told whether there was an answer. */
  fetch (partitions: readonly number[], done: (known: boolean) => void): void {
    const { client, group } = this
    let sentMs = 0
    this.ask(
      offsetFetch,
      fetchVersion,
      () => {
        sentMs = client.world.nowMs
        return { groups: [{ groupId: group, topics: [{ name: client.topic, partitionIndexes: partitions }] }] }
      },
      ({ groups }) => groups[0]!.errorCode,
      response => {
        const reply = response?.groups[0]
        if (reply?.errorCode !== ErrorCode.NONE) return done(false)
        for (const { index: partition, committedOffset: offset } of reply.topics[0]!.partitions) {
          client.world.note('fetched', 0, () => `${client.name}: ${offset} of ${group}/${partition}`)
          this.tell(invariant =>
            invariant.offsetFetched?.({ group, partition, offset, sentMs, respondedMs: client.world.nowMs })
          )
        }
        done(true)
      }
    )
  }
}

/** The coordinator has looked at the commit and does not want it. All other errors leave open what became of it. */
function isRejection (errorCode: number): boolean {
  return errorCode === ErrorCode.ILLEGAL_GENERATION || errorCode === ErrorCode.UNKNOWN_MEMBER_ID ||
    errorCode === ErrorCode.REBALANCE_IN_PROGRESS || errorCode === ErrorCode.STALE_MEMBER_EPOCH
}
