/**
 * Drives a share consumer in one of two ways. Like Java's, it works through a response and acknowledges with its next
 * fetch. Like the SDK's, it works on each record separately, renews locks, and acknowledges on a second connection.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { AcknowledgeType } from '../../../src/protocol/group-fields.ts'
import type { Server } from '../client-network.ts'
import type { ShareConsumer } from './share-consumer.ts'
import type { Acknowledgement, Delivery } from './share-judge.ts'
import type { Stage } from './stage.ts'

const { accept, release, reject, renew, giveBack } = AcknowledgeType
const attemptsMax = 5

export class ShareWorker {
  readonly #stage: Stage
  readonly #consumer: ShareConsumer
  readonly #isConcurrent: boolean

  constructor (stage: Stage, consumer: ShareConsumer) {
    const { client } = consumer.fetcher
    this.#stage = stage
    this.#consumer = consumer
    const { isSerial } = stage.load.share!
    this.#isConcurrent = !isSerial && client.pick(true, false)
    consumer.options = {
      maxRecords: isSerial ? 1 : client.pick(1, 3, 500),
      maxBytes: client.pick(100, 1 << 20, 1 << 20),
      acknowledgesElsewhere: this.#isConcurrent
    }
    client.patienceMs = client.pick(500, 2500)
  }

  start (): void {
    for (const broker of this.#stage.brokers) this.#stage.world.spawn(() => this.#fetchFrom(broker))
  }

  async #fetchFrom (server: Server): Promise<void> {
    const consumer = this.#consumer
    const { fetcher } = consumer
    for (let verdicts: Acknowledgement[] = []; consumer.isAlive;) {
      const partitions = consumer.assigned.filter(index => fetcher.client.leaderOf(index) === server)
      const deliveries = partitions.length === 0 ? [] : await consumer.fetch(server, partitions, verdicts)
      if (this.#isConcurrent) { for (const delivery of deliveries) this.#stage.world.spawn(() => this.#work(delivery)) }
      else verdicts = deliveries.map(delivery => ({ delivery, type: this.#drawVerdict(delivery) }))
      if (deliveries.length === 0) await fetcher.pause(100)
      else if (!this.#isConcurrent) await this.#stage.sleep(this.#drawWorkMs(deliveries))
      if (consumer.assigned.some(index => fetcher.client.leaderOf(index) === undefined)) await fetcher.refresh()
    }
  }

  async #work (delivery: Delivery): Promise<void> {
    const stage = this.#stage
    const renewMs = stage.load.share!.lockMs / 3
    const endMs = stage.world.nowMs + this.#drawWorkMs([delivery])
    const renews = !stage.mishap(0.2)
    while (stage.world.nowMs + renewMs < endMs && !stage.isCalm) {
      await stage.sleep(renewMs)
      if (renews) await this.#send(delivery, renew)
    }
    await stage.sleep(Math.min(renewMs, Math.max(0, endMs - stage.world.nowMs)))
    await this.#send(delivery, this.#drawVerdict(delivery))
  }

  async #send (delivery: Delivery, type: AcknowledgeType): Promise<void> {
    const consumer = this.#consumer
    const { client } = consumer.fetcher
    for (let attempt = 0; attempt < attemptsMax && consumer.isAlive; attempt++) {
      const leader = client.leaderOf(delivery.partition) ?? client.anyServer()
      this.#stage.mayDelay(consumer.acknowledger, leader)
      const errorCode = await consumer.acknowledge(leader, delivery, type)
      if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.INVALID_RECORD_STATE) return
      await consumer.fetcher.refresh()
    }
  }

  #drawWorkMs (deliveries: readonly Delivery[]): number {
    const { slowShare, lockMs, brokenMs } = this.#stage.load.share!
    const { client } = this.#consumer.fetcher
    if (this.#stage.mishap(slowShare)) return client.below(2 * lockMs)
    return deliveries.some(({ key }) => this.#stage.brokenKeys.has(key)) ? brokenMs : client.below(20)
  }

  #drawVerdict ({ key }: Delivery): AcknowledgeType {
    if (this.#stage.brokenKeys.has(key)) return release
    const fails = this.#stage.mishap(this.#stage.load.share!.failingShare)
    return fails ? this.#consumer.fetcher.client.pick(release, release, giveBack, reject) : accept
  }
}
