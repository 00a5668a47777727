/**
 * Reads and changes group settings on behalf of one config request. Kafka keeps these settings in its metadata, so its
 * clients send such a request to any broker, and do not retry it. This broker therefore forwards it to the groups'
 * coordinators, and waits while they move.
 */
import type { ConfigChange } from '../../../../actors/controller/messages.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { groupPartition } from '../../../../protocol/domain/group-partition.ts'
import { readValue } from '../../../../config/setting-value.ts'
import {
  groupSettingDefinitions,
  type GroupSettingName,
  type GroupSettingValues
} from '../../../../protocol/domain/group-settings.ts'
import { groupsTopic } from '../../../../protocol/domain/internal-topics.ts'
import { type BodyOf, isUndeliverable, type ReplyOf, type RequestKind } from '../../../gateway/actor-request.ts'
import type { Gateway } from '../../../gateway/gateway.ts'
import { callLeader, leaderOf } from '../../../gateway/partition-leaders.ts'
import { type Outcome, rejection } from './config-resources.ts'

/** The time for the whole request: longer than an election, and shorter than the clients' usual timeout of 30 s. */
const requestMsMax = 15_000
/** The wait for one reply. A coordinator that has become unreachable has a successor by then. */
const attemptMs = 5000
const retryMs = 100

export const noCoordinator = rejection(
  'the group coordinator did not respond in time; try again',
  ErrorCode.COORDINATOR_NOT_AVAILABLE
)

export class GroupConfigs {
  readonly #gateway: Gateway
  readonly #endMs: number

  constructor (gateway: Gateway) {
    this.#gateway = gateway
    this.#endMs = gateway.now + requestMsMax
  }

  /** Returns the settings that are set, by group. A group is missing if its coordinator did not respond. */
  async describe (groupIds: readonly string[]): Promise<ReadonlyMap<string, GroupSettingValues>> {
    if (await this.#hasNoGroups()) return new Map(groupIds.map(groupId => [groupId, {}]))
    const described = new Map<string, GroupSettingValues>()
    await Promise.all(Array.from(Map.groupBy(groupIds, partitionOf), async ([partition, ids]) => {
      for (const groupId of ids) {
        const reply = await this.#ask(partition, { kind: 'describe-group-settings', groupId })
        if (reply !== undefined) described.set(groupId, reply.values)
      }
    }))
    return described
  }

  /** Returns the ids of all groups that have settings, or undefined if a coordinator did not respond. */
  async list (): Promise<string[] | undefined> {
    if (await this.#hasNoGroups()) return []
    const replies = await Promise.all(Array.from(
      { length: groupsTopic.partitions },
      async (_, partition) => await this.#ask(partition, { kind: 'list-group-settings' })
    ))
    return replies.every(reply => reply !== undefined) ? replies.flatMap(({ groupIds }) => groupIds) : undefined
  }

  async alter (
    groupId: string,
    changes: readonly ConfigChange[],
    replaces: boolean,
    validateOnly: boolean
  ): Promise<Outcome> {
    const ofList = changes.find(({ operation }) => operation === 'append' || operation === 'subtract')
    if (ofList !== undefined) {
      return rejection(`${ofList.name} is not a list, so it can only be set or deleted`, ErrorCode.INVALID_CONFIG)
    }
    return await this.#ask(partitionOf(groupId), {
      kind: 'alter-group-settings',
      groupId,
      changes: changes.map(({ name, operation, value }) => ({
        name,
        value: operation === 'delete' ? null : canonical(name, value!)
      })),
      replaces,
      validateOnly
    }) ?? noCoordinator
  }

  /** Whether current metadata confirms that `__consumer_offsets` does not exist. A query then need not create it. */
  async #hasNoGroups (): Promise<boolean> {
    const { coordinators, controller } = this.#gateway
    if (!coordinators.isMissing) return false
    const reply = await this.#gateway.callAsync(controller, { kind: 'read-metadata', timeoutMs: attemptMs }, attemptMs)
    return reply.kind === 'metadata-read' && reply.errorCode === ErrorCode.NONE && coordinators.isMissing
  }

  /** Repeats a request until the partition's coordinator replies. Returns undefined when the time is up. */
  async #ask<Kind extends RequestKind> (partition: number, body: BodyOf<Kind>): Promise<ReplyOf<Kind> | undefined> {
    const gateway = this.#gateway
    const { metadata, coordinators, controller } = gateway
    const { name } = groupsTopic
    while (gateway.now < this.#endMs) {
      if (coordinators.isMissing) {
        await gateway.callAsync(controller, { kind: 'create-internal-topic', name, timeoutMs: attemptMs }, attemptMs)
      }
      const topic = metadata.byName(name)
      const leader = topic && leaderOf(metadata, topic, partition)
      if (leader !== undefined) {
        const reply = await callLeader<Kind>(gateway, leader, { ...body }, attemptMs)
        if (!isUndeliverable(reply)) return reply
      }
      await new Promise<void>(resolve => gateway.onTimer(retryMs, { timeUp: resolve }))
    }
    return undefined
  }
}

/** Like Kafka, takes ` 045000` for `45000` and `TRUE` for `true`. The coordinator rejects what is still invalid. */
function canonical (name: string, value: string): string {
  const definition = groupSettingDefinitions.get(name as GroupSettingName)
  return (definition && readValue(value, definition).value) ?? value
}

const partitionOf = (groupId: string): number => groupPartition(groupId, groupsTopic.partitions)
