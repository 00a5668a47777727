/** The same topic in both systems. After each step it compares what they tell clients. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Brokers } from './brokers.ts'
import type { Consumer } from './consumers.ts'
import { differencesOf, type Fact, laterFacts, leaderFacts } from './facts.ts'
import type { Report } from './report.ts'
import { Requests } from './requests.ts'
import type { Restart, Step } from './steps.ts'
import { Topic } from './topic.ts'

/** How long followers and consumers may take to catch up. It exceeds the session timeouts of their groups. */
const catchUpMsMax = 120_000

export interface System {
  readonly brokers: Brokers
  readonly consumers: Consumer[]
}

interface Side {
  readonly topic: Topic
  readonly consumers: readonly Consumer[]
  /** The end offset that was last reported. */
  end: number
}

export class Pair {
  readonly name: string
  readonly history: Array<Step | Restart> = []
  readonly kafka: Side
  readonly ringmq: Side
  /** After a step that failed, the two topics no longer have the same history. */
  #hasFailed = false
  readonly #report: Report

  constructor (name: string, kafka: System, ringmq: System, report: Report) {
    const sideOf = ({ brokers, consumers }: System): Side => ({
      topic: new Topic(new Requests(brokers, name)),
      consumers,
      end: 0
    })
    this.name = name
    this.kafka = sideOf(kafka)
    this.ringmq = sideOf(ringmq)
    this.#report = report
  }

  async take (step: Step | Restart): Promise<void> {
    if (this.#hasFailed || this.#report.isOver) return
    this.history.push(step)
    try {
      const timestamp = Date.now()
      const take = async (side: Side): Promise<Fact[]> => [
        ...await side.topic.take(step, timestamp) ?? [],
        await endChange(side, step)
      ]
      // RingMQ's leader gets no second chance: its first responses after the step must be right.
      const taken = take(this.ringmq)
      const [theirs, ours, first] = await Promise.all([
        take(this.kafka),
        taken,
        taken.then(async () => await leaderFacts(this.ringmq.topic))
      ])
      this.#report.add(this, differencesOf(theirs, ours))
      await this.#converge(async side => side === this.ringmq ? first : await leaderFacts(side.topic), catchUpMsMax / 8)
      // Otherwise two consumers that are equally late would pass for equal.
      for (const consumer of this.kafka.consumers) await consumer.reachEnd(this.kafka.topic)
      await this.#converge(async ({ topic, consumers, end }) =>
        (await Promise.all(consumers.map(async consumer => await consumer.facts(topic, end)))).flat()
      )
      await this.#converge(async ({ topic }) => await laterFacts(topic))
      this.#report.count(step)
    } catch (error) {
      this.#hasFailed = true
      this.#report.fail(this, error as Error)
    }
    await this.#report.saveEvidence(this)
  }

  /** Compares until the systems agree. It waits only briefly for kinds of difference that were already reported. */
  async #converge (observe: (side: Side) => Promise<Fact[]>, withinMs = catchUpMsMax): Promise<void> {
    const began = performance.now()
    for (let pauseMs = 500; !this.#report.isOver; pauseMs = Math.min(1.5 * pauseMs, 3000)) {
      const differences = differencesOf(...await Promise.all([observe(this.kafka), observe(this.ringmq)]))
      const waitMs = differences.every(({ kind }) => this.#report.has(kind)) ? withinMs / 40 : withinMs
      if (differences.length === 0 || performance.now() - began > waitMs) return this.#report.add(this, differences)
      await sleep(pauseMs)
    }
  }

  async close (): Promise<void> {
    for (const { topic } of [this.kafka, this.ringmq]) await topic.requests.close()
  }
}

/** A wrong end offset stays wrong. This fact tells which step moved it. */
async function endChange (side: Side, { kind }: Step | Restart): Promise<Fact> {
  const before = side.end
  side.end = (await side.topic.requests.listOffset(-1)).offset
  const change = Math.sign(side.end - before)
  return { kind: `change of the end offset by ${kind}`, value: ['falls', 'stays', 'rises'][change + 1]! }
}
