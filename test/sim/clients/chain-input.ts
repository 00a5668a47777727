/**
 * What a chain copies: committed records of the partitions that a member of its group has, from where the group has
 * come to. The copies and the group's next offsets are one transaction, so each record is copied once, whoever gets the
 * partition next.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestToWrite } from '../../../src/protocol/api.ts'
import { fetch } from '../../../src/protocol/apis/fetch.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { txnOffsetCommit } from '../../../src/protocol/apis/txn-offset-commit.ts'
import type { CommittedLedger } from './committed-ledger.ts'
import { Coordinator, CoordinatorKey } from './coordinator.ts'
import { readBatches, type OnBatch } from './fetched.ts'
import type { Standing } from './group-client.ts'
import type { GroupMember } from './group-member.ts'
import type { Response, SimClient } from './sim-client.ts'

export interface ChainInputOptions {
  readonly client: SimClient
  /** Of the chain's group. */
  readonly member: GroupMember
  readonly committed: CommittedLedger
  readonly onBatch: OnBatch
}

/** Records of one partition up to an offset. */
export interface Input {
  readonly partition: number
  /** By which the history knows them. */
  readonly values: readonly number[]
  readonly nextOffset: number
  /** Of the member when it read them. */
  readonly standing: Standing
}

const offsetFetchVersion = 9
const fetchVersion = 12
const isolationLevel = 1
const bytesMax = 2048
/** Longer than the coordinators need to ask each other. */
const commitMs = 8000

/** Asks a group where it has come to. `done` is told nothing if it did not say for all of these partitions. */
export function fetchOffsets (
  coordinator: Coordinator,
  client: SimClient,
  groupId: string,
  partitionIndexes: readonly number[],
  done: (offsets: Map<number, number> | undefined) => void
): void {
  const request = { requireStable: true, groups: [{ groupId, topics: [{ name: client.topic, partitionIndexes }] }] }
  coordinator.ask(offsetFetch, offsetFetchVersion, () => request, ({ groups }) => groups[0]!.errorCode, response => {
    const reply = response?.groups[0]
    const entries = reply?.errorCode === ErrorCode.NONE ? reply.topics[0]!.partitions : []
    client.world.note(
      'fetched',
      0,
      () =>
        `${client.name}: ${
          entries.map(({ index, committedOffset, errorCode }) =>
            `${index} ${errorCode === 0 ? committedOffset : `error ${errorCode}`}`
          ).join(', ')
        } of ${groupId}`
    )
    const isKnown = entries.length > 0 && entries.every(({ errorCode }) => errorCode === ErrorCode.NONE)
    done(
      isKnown ? new Map(entries.map(({ index, committedOffset }) => [index, Math.max(0, committedOffset)])) : undefined
    )
  })
}

export class ChainInput {
  readonly #options: ChainInputOptions
  readonly #client: SimClient
  readonly #coordinator: Coordinator
  /** By partition, of the generation that they were fetched in; undefined: the group has to be asked. */
  #positions: Map<number, number> | undefined
  #generation = -1

  constructor (options: ChainInputOptions) {
    this.#options = options
    this.#client = options.client
    this.#coordinator = new Coordinator(options.client, CoordinatorKey.group, options.member.group)
    options.member.start()
  }

  get group (): string {
    return this.#options.member.group
  }

  /** Its process is gone. */
  close (): void {
    this.#options.member.stop()
  }

  /** What was taken last is committed. */
  took ({ partition, nextOffset }: Input): void {
    this.#positions?.set(partition, nextOffset)
  }

  /** What was taken last is not committed, or nobody knows. */
  reset (): void {
    this.#positions = undefined
  }

  /** `done` is told of some records that were not copied yet; undefined: there are none now. */
  take (done: (input: Input | undefined) => void): void {
    const { standing, partitions } = this.#options.member
    if (partitions.length === 0) return done(undefined)
    if (standing.generation !== this.#generation) this.reset()
    this.#generation = standing.generation
    if (this.#positions !== undefined) return this.#read(this.#positions, standing, done)
    fetchOffsets(this.#coordinator, this.#client, this.group, partitions, positions => {
      this.#positions = positions
      if (positions === undefined) done(undefined)
      else this.#read(positions, standing, done)
    })
  }

  #read (positions: Map<number, number>, standing: Standing, done: (input: Input | undefined) => void): void {
    const client = this.#client
    const { committed, onBatch } = this.#options
    const [partition, from] = [...positions][client.below(positions.size)]!
    const leader = client.leaderOf(partition)
    if (leader === undefined) return client.refresh(() => done(undefined))
    const request = {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: bytesMax,
      isolationLevel,
      topics: [{
        name: client.topic,
        partitions: [{ index: partition, fetchOffset: from, partitionMaxBytes: bytesMax }]
      }]
    }
    client.call(leader, fetch, fetchVersion, request, response => {
      const reply = response?.topics[0]?.partitions[0]
      if (reply?.errorCode !== ErrorCode.NONE) return client.refresh(() => done(undefined))
      const { values, next } = readBatches(client, partition, from, reply, onBatch)
      done(
        next === from
          ? undefined
          : { partition, values: values.filter(value => !committed.isCopy(value)), nextOffset: next, standing }
      )
    })
  }

  /** Makes the next offset a part of a transaction. `done` is told what the group's coordinator said. */
  commit (
    { partition, nextOffset, standing }: Input,
    version: number,
    producer: Pick<RequestToWrite<typeof txnOffsetCommit>, 'transactionalId' | 'producerId' | 'producerEpoch'>,
    done: (errorCode: number | undefined) => void
  ): void {
    const client = this.#client
    const { generation: generationIdOrMemberEpoch, memberId } = standing
    const topics = [{
      name: client.topic,
      partitions: [{ index: partition, committedOffset: nextOffset, committedMetadata: '' }]
    }]
    const errorOf = ({ topics }: NonNullable<Response<typeof txnOffsetCommit>>): number =>
      topics[0]!.partitions[0]!.errorCode
    this.#coordinator.ask(
      txnOffsetCommit,
      version,
      () => ({ ...producer, groupId: this.group, generationIdOrMemberEpoch, memberId, topics }),
      errorOf,
      response => {
        const errorCode = response === undefined ? undefined : errorOf(response)
        client.world.note(
          'offsets',
          0,
          () =>
            `${client.name}: ${nextOffset} of partition ${partition} in generation ${generationIdOrMemberEpoch}: ${
              errorCode ?? 'no answer'
            }`
        )
        done(errorCode)
      },
      commitMs
    )
  }
}
