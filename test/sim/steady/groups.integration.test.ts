/** The brokers' part of the delays that `npm run trial crowd` and `npm run trial rebalances` measure. */
import assert from 'node:assert/strict'
import t from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { consumerGroupHeartbeat } from '../../../src/protocol/apis/consumer-group-heartbeat.ts'
import { shareGroupHeartbeat } from '../../../src/protocol/apis/share-group-heartbeat.ts'
import type { Caller } from '../clients/caller.ts'
import { onStage, type Stage, topic } from './stage.ts'

const groupId = 'shipping'
const retryMs = 100
/** A settled member hears of a change within 5 s. A new target takes up to 1 s, and its reconciliation 1 s. */
const delayMsMax = 7000

/** Sends heartbeats as often as the coordinator says, and at once when its partitions have changed. */
class Member {
  owned: readonly number[] = []
  /** The partitions that it has given up. */
  readonly revoked: number[] = []
  /** A partition that it never gives up, because its handler does not end. */
  busyWith: number | undefined
  readonly #stage: Stage
  readonly #caller: Caller
  readonly #memberId: string
  readonly #isShared: boolean
  #hasLeft = false

  constructor (stage: Stage, memberId: string, isShared = false) {
    this.#stage = stage
    this.#caller = stage.connect(memberId, groupId)
    this.#memberId = memberId
    this.#isShared = isShared
    stage.world.spawn(() => this.#stay())
  }

  leave (): void {
    this.#hasLeft = true
    this.owned = []
    this.#stage.world.spawn(() => this.#heartbeat(-1))
  }

  async #stay (): Promise<void> {
    let [epoch, assigned] = [0, this.owned]
    while (!this.#hasLeft) {
      const response = await this.#heartbeat(epoch)
      if (this.#hasLeft) return
      if (response?.errorCode !== ErrorCode.NONE) {
        assert.equal(epoch, 0, 'only a join may have to be repeated')
        await this.#stage.sleep(retryMs)
        continue
      }
      epoch = response.memberEpoch
      assigned = response.assignment?.topicPartitions.flatMap(({ partitions }) => partitions) ?? assigned
      if (!this.#take(assigned)) await this.#stage.sleep(response.heartbeatIntervalMs)
    }
  }

  /** Returns whether its partitions have changed. */
  #take (assigned: readonly number[]): boolean {
    const next = this.#stage.partitions.filter(partition => assigned.includes(partition) || partition === this.busyWith)
    if (String(next) === String(this.owned)) return false
    this.revoked.push(...this.owned.filter(partition => !next.includes(partition)))
    this.owned = next
    return true
  }

  async #heartbeat (memberEpoch: number) {
    const isJoin = memberEpoch === 0
    const request = { groupId, memberId: this.#memberId, memberEpoch, subscribedTopicNames: isJoin ? [topic] : null }
    if (this.#isShared) return await this.#caller.send('group', shareGroupHeartbeat, 1, request)
    const { topicId } = this.#stage.admin.client
    return await this.#caller.send('group', consumerGroupHeartbeat, 1, {
      ...request,
      rebalanceTimeoutMs: isJoin ? 300_000 : -1,
      topicPartitions: this.owned.length === 0 ? [] : [{ topicId, partitions: this.owned }]
    })
  }
}

/** Returns the virtual milliseconds until a condition holds. */
function timeUntil (stage: Stage, what: string, holds: () => boolean): number {
  const startMs = stage.world.nowMs
  stage.until(what, holds)
  return Math.round(stage.world.nowMs - startMs)
}

for (const isShared of [false, true]) {
  t.test(`100 members that join a ${isShared ? 'share' : 'consumer'} group at once all have work within 7 s`, async t => {
    const tookMs = await onStage(100, stage => {
      const members = stage.partitions.map(index => new Member(stage, `member-${index}`, isShared))
      return timeUntil(stage, 'all have work', () => members.every(({ owned }) => owned.length > 0))
    })
    t.ok(tookMs <= delayMsMax, `${tookMs} ms`)
  })
}

t.test('a deployment pauses no partition that stays, and does not wait for a slow handler', async t => {
  const [count, share] = [6, 3]
  await onStage(count * share, stage => {
    const members = Array.from({ length: count }, (_, index) => new Member(stage, `old-${index}`))
    stage.until('the group is balanced', () => members.every(({ owned }) => owned.length === share))
    members[0]!.busyWith = members[0]!.owned[0]
    for (let index = 1; index < count; index++) {
      for (const { revoked } of members) revoked.length = 0
      members[index]!.leave()
      // The others take over its partitions, and have to pass them on.
      stage.run(1000 * index)
      const successor = members[index] = new Member(stage, `new-${index}`)
      const tookMs = timeUntil(stage, 'the successor has work', () => successor.owned.length > 0)
      t.ok(tookMs <= delayMsMax, `the successor has work after ${tookMs} ms`)
      stage.run(delayMsMax)
      const returned = members.flatMap(({ owned, revoked }) => revoked.filter(partition => owned.includes(partition)))
      t.same(returned, [], 'no member has given up a partition that it ends up with')
      t.same(members.flatMap(({ owned }) => owned).sort((a, b) => a - b), stage.partitions, 'each has one owner')
      t.ok(successor.owned.length >= share - 1, 'it waits for no partition but that of the slow handler')
    }
  })
})
