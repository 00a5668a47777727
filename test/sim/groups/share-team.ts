/**
 * A share group's consumers, which come and go, and its operator.
 *
 * HealthyKeysProgress: within 40 s of the last fault, all keys but the broken ones are finished. A group with a small
 * window must always have been ordered, and a lowered cache adds the time of its slow reads.
 *
 * LagCoversBacklog: once the healthy keys are finished, the saved lag includes all records of the broken keys.
 *
 * Progress: within 40 s of the last failure, the share group finishes all records and has no lag.
 */
import { shareLimits } from '../../../src/actors/partition/share/limits.ts'
import { alterShareGroupOffsets } from '../../../src/protocol/apis/alter-share-group-offsets.ts'
import { deleteShareGroupOffsets } from '../../../src/protocol/apis/delete-share-group-offsets.ts'
import { offsetFetch } from '../../../src/protocol/apis/offset-fetch.ts'
import { savesIn } from '../../system/cluster/share/saves.ts'
import { type Caller, outputTopic } from '../clients/caller.ts'
import { visibleEndOf } from '../offset-view.ts'
import type { Intervention, ShareShape } from './group-shape.ts'
import { ShareConsumer, shareGroup } from './share-consumer.ts'
import { ShareJudge } from './share-judge.ts'
import { ShareWorker } from './share-worker.ts'
import { runSkipper } from './skipper.ts'
import { heartbeatMs, progressMsMax, sessionMs, type Stage } from './stage.ts'
import { writeKeys } from './writers.ts'

export class ShareTeam {
  readonly #stage: Stage
  readonly #shape: ShareShape
  readonly #operator: Caller
  readonly #consumers = new Set<ShareConsumer>()
  /** By partition. A reset replaces the list, and earlier consumers keep theirs. */
  #judges: readonly ShareJudge[]
  #isOrdered: boolean
  #starts: readonly number[] = []

  constructor (stage: Stage) {
    const { start, isOrdered } = this.#shape = stage.load.share!
    const { length } = stage.partitions
    this.#stage = stage
    this.#isOrdered = isOrdered
    this.#operator = stage.connect('operator', shareGroup)
    this.#judges = Array.from(
      { length: length + Number(stage.load.addsPartition) },
      (_, index) => new ShareJudge(stage, index, start === 'latest' && index < length ? Infinity : 0, isOrdered)
    )
  }

  /** Sets the group up before any fault. */
  async prepare (): Promise<void> {
    const { isOrdered, inheritsLocks, start, isolation, lockMs, locksMax, deliveriesMax } = this.#shape
    const stage = this.#stage
    await stage.configure(this.#operator, {
      'ringmq.share.order': isOrdered ? 'key' : 'none',
      'ringmq.share.backoff.ms': 100,
      'ringmq.share.inherit.locks': String(inheritsLocks),
      'share.partition.max.record.locks': locksMax,
      'share.auto.offset.reset': start,
      'share.isolation.level': isolation,
      'share.record.lock.duration.ms': lockMs,
      'share.delivery.count.limit': deliveriesMax,
      'share.session.timeout.ms': sessionMs,
      'share.heartbeat.interval.ms': heartbeatMs
    })
    if (start === 'earliest') return
    // After these fetches, the first partition must deliver all later records. The others begin during the faults.
    await writeKeys(stage, 'old')
    const first = await this.join()
    for (let fetches = 0; fetches < 2; fetches++) await first.fetch(stage.leader)
    this.#judges[0]!.dueFrom = stage.logOf(0)!.committedEnd
    first.die()
  }

  /** Returns a member that fetches nothing by itself. */
  async join (): Promise<ShareConsumer> {
    const consumer = new ShareConsumer(this.#stage, this.#judges)
    this.#consumers.add(consumer)
    await this.#stage.until(() => consumer.assigned.length > 0)
    return consumer
  }

  /** Works until the faults have ended. */
  async work (): Promise<void> {
    const stage = this.#stage
    const { intervention, drill, hasSkips = false } = this.#shape
    await drill?.(stage, this)
    await this.#closeAll()
    this.#fill()
    const times = intervention === 'change-order' ? this.#operator.client.pick(1, 2) : Number(!!intervention)
    for (let left = times; left > 0; left--) {
      const atMs = stage.world.nowMs + (1000 + this.#operator.client.below(3000)) / times
      await this.#churn(() => stage.world.nowMs > atMs)
      await this.intervene(intervention!)
      this.#fill()
    }
    const skips = hasSkips && intervention === undefined
    await Promise.all([this.#churn(() => stage.isCalm), skips && runSkipper(stage, this.#judges[0]!)])
  }

  /** Progress: after the faults, the group finishes all records, and its start offsets reach the ends. */
  finish (): void {
    const stage = this.#stage
    if (stage.brokenKeys.size > 0) {
      const withinMs = progressMsMax + this.#rereadMs()
      stage.world.complete('the healthy keys are judged', 2 * withinMs, () => this.#finishHealthyKeys(withinMs))
      stage.brokenKeys.clear()
    }
    const untilMs = stage.world.nowMs + progressMsMax
    const endOf = (index: number): number => visibleEndOf(stage.logOf(index)!, Infinity)
    const isBehind = (index: number): boolean =>
      !(this.#starts[index]! >= endOf(index)) || this.#judges[index]!.due().length > 0
    stage.world.complete('the start offsets are read', 2 * progressMsMax, async () => {
      do await this.#observe(100)
      while (stage.partitions.some(isBehind) && stage.world.nowMs < untilMs)
      this.#judgeStarts()
      for (const index of stage.partitions.filter(isBehind)) {
        stage.world.violate('Progress', `partition ${index} stays at ${this.#starts[index]} of ${endOf(index)}`)
      }
      await this.#closeAll()
    })
  }

  async intervene (what: Intervention): Promise<void> {
    const stage = this.#stage
    const { start } = this.#shape
    const isOrdered = this.#isOrdered
    const operator = this.#operator
    await this.#closeAll()
    const lostBefore = operator.unanswered
    if (what === 'power-loss') await this.#loseWrites()
    else if (what === 'change-order') {
      await stage.configure(operator, { 'ringmq.share.order': isOrdered ? 'none' : 'key' })
      this.#isOrdered = !isOrdered
      for (const judge of this.#judges) judge.restartOrder(!isOrdered)
    } else if (what === 'reset') {
      const startOffset = operator.client.below(visibleEndOf(stage.logOf(0)!, Infinity) + 1)
      const topics = [{ name: outputTopic, partitions: [{ index: 0, startOffset }] }]
      await operator.insist('group', alterShareGroupOffsets, 0, { groupId: shareGroup, topics })
      this.#judges = this.#judges.with(0, new ShareJudge(stage, 0, startOffset, isOrdered))
    } else {
      await operator.insist('group', deleteShareGroupOffsets, 0, {
        groupId: shareGroup,
        topics: [{ name: outputTopic }]
      })
      const dueFrom = start === 'latest' ? Infinity : 0
      this.#judges = this.#judges.map((_, index) => new ShareJudge(stage, index, dueFrom, isOrdered))
    }
    // A request that is still on its way could reset the group again.
    if (operator.unanswered > lostBefore) await stage.until(() => stage.isCalm)
    stage.world.note(what, 0, () => `from ${this.#judges[0]!.dueFrom}`)
    stage.count(what)
  }

  /**
   * Returns the time that the healthy backlog may lose to a cache that is lowered to one chunk. The chunks of a retry
   * and of a first attempt then evict each other, so that every fetch takes all its reads, and brings only one of them.
   */
  #rereadMs (): number {
    const { limits, readMs } = this.#shape
    if (limits.cacheBytesMax === undefined) return 0
    const backlogs = this.#stage.partitions.map(index =>
      this.#judges[index]!.due().filter(({ key }) => !this.#stage.brokenKeys.has(key)).length
    )
    return Math.max(...backlogs) * 2 * (shareLimits.readsMax + 1) * readMs
  }

  /** HealthyKeysProgress: while the broken keys keep failing, all other keys finish, however much waits before them. */
  async #finishHealthyKeys (withinMs: number): Promise<void> {
    const stage = this.#stage
    const { isOrdered, intervention, limits, deliveriesMax } = this.#shape
    if (deliveriesMax > 0) return
    // Without order, all records of a broken key are delivered, and only undelivered ones can be parked.
    if ((!isOrdered || intervention === 'change-order') && limits.windowMax !== undefined) return
    const untilMs = stage.world.nowMs + withinMs
    await writeKeys(stage, ...Array<string>(limits.windowMax ?? 0).fill('k0'), 'healthy', 'healthy')
    for (const index of stage.partitions) {
      const waiting = () => this.#judges[index]!.due().find(({ key }) => !stage.brokenKeys.has(key))
      while (waiting() !== undefined && stage.world.nowMs < untilMs) await this.#observe(100)
      const { key, offset } = waiting() ?? {}
      if (offset === undefined) continue
      stage.world.violate('HealthyKeysProgress', `partition ${index}: offset ${offset} of key ${key} still waits`)
    }
    this.#judgeLag(0)
    stage.count('healthy-keys-judged')
  }

  /** LagCoversBacklog: the newest save leaves at least as many offsets unfinished as the group must still get. */
  #judgeLag (index: number): void {
    const stage = this.#stage
    const save = savesIn(stage.coordinatorLog!.committed.map(({ batch }) => batch!), shareGroup)
      .filter(({ partition }) => partition === index)
      .sort((a, b) => a.stateEpoch - b.stateEpoch || a.sequence - b.sequence).at(-1)
    const lag = stage.logOf(index)!.committedEnd - (save === undefined ? 0 : save.startOffset + save.finishedCount)
    const { length } = this.#judges[index]!.due()
    if (lag < length) {
      stage.world.violate('LagCoversBacklog', `partition ${index}: ${length} wait, but the lag is ${lag}`)
    }
  }

  /** The only broker loses its power. Other records take the lost offsets, sometimes before the next fetch. */
  async #loseWrites (): Promise<void> {
    const stage = this.#stage
    const restart = stage.strike('crash', stage.leader)
    stage.watch.forget()
    restart()
    for (const judge of this.#judges) judge.restartOrder(this.#shape.isOrdered)
    await writeKeys(stage, ...Array<string>(this.#operator.client.pick(1, 20)).fill('k0'))
  }

  async #churn (isOver: () => boolean): Promise<void> {
    const stage = this.#stage
    for (const stepMs = 300; !isOver(); await this.#observe(stepMs)) {
      for (const consumer of this.#consumers) {
        if (!stage.mishap(stepMs / stage.load.lifeMs)) continue
        this.#consumers.delete(consumer)
        if (stage.mishap(0.5)) consumer.die()
        else stage.world.spawn(() => consumer.close())
        stage.count('replaced-consumers')
      }
      this.#fill()
    }
  }

  #fill (): void {
    while (this.#consumers.size < this.#shape.consumers) {
      const consumer = new ShareConsumer(this.#stage, this.#judges)
      this.#consumers.add(consumer)
      new ShareWorker(this.#stage, consumer).start()
    }
  }

  async #closeAll (): Promise<void> {
    await Promise.all(Array.from(this.#consumers, consumer => consumer.close()))
    this.#consumers.clear()
  }

  async #observe (afterMs: number): Promise<void> {
    await this.#operator.pause(afterMs)
    const groups = [{ groupId: shareGroup, topics: [{ name: outputTopic, partitionIndexes: this.#stage.partitions }] }]
    const response = await this.#operator.attempt('group', offsetFetch, 9, { groups })
    this.#starts = response?.groups[0]!.topics[0]!.partitions.map(({ committedOffset }) => committedOffset) ?? []
    // After a power loss, the stored offset is too high until the leader has corrected it.
    if (!this.#stage.counts.has('power-loss')) this.#judgeStarts()
  }

  #judgeStarts (): void {
    for (const [index, offset] of this.#starts.entries()) if (offset >= 0) this.#judges[index]!.startSeen(offset)
  }
}
