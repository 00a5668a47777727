/** Refuses a message without a delay before it is stored, if its cancellation or release is bound to fail. */
import { ConditionAction } from '../../protocol/domain/conditions.ts'
import type { Admission } from '../admission.ts'
import type { KnownTopic, TopicRouter } from '../cluster/topic-router.ts'
import { rightProblem } from '../cluster/topic-rights.ts'
import { condition, type RawSend } from '../producer/message-to-send.ts'
import { DelayedMessages } from './delayed-messages.ts'

/** The checks of the right to cancel. A passed one lasts as long as the topic's metadata, also across transactions. */
const writeChecks = new WeakMap<KnownTopic, Promise<void> | 'passed'>()

export class ConditionChecks {
  readonly #router: TopicRouter
  readonly #admission: Admission
  #messages: DelayedMessages | undefined

  constructor (router: TopicRouter, admission: Admission) {
    this.#router = router
    this.#admission = admission
  }

  /** Whether the message must wait for {@link check}. In its own topic, it needs the same right as a cancellation. */
  isNeeded ({ topic: ownTopic, [condition]: own }: RawSend): boolean {
    if (own === undefined) return false
    if (own.topic === ownTopic) return own.action === ConditionAction.release
    const topic = this.#router.get(own.topic)
    return topic === undefined || writeChecks.get(topic) !== 'passed'
  }

  async check (message: RawSend): Promise<void> {
    const { topic: name, action, target } = message[condition]!
    const topic = this.#router.get(name) ?? await this.#router.findFor('Write', name, false)
    if (action === ConditionAction.release) {
      await (this.#messages ??= new DelayedMessages(this.#router, this.#admission)).requireHeld(topic, target)
      return
    }
    if (!writeChecks.has(topic)) writeChecks.set(topic, this.#requireWrite(topic))
    await writeChecks.get(topic)
  }

  async #requireWrite (topic: KnownTopic): Promise<void> {
    const problem = await rightProblem(this.#router.cluster, 'Write', [topic.name])
      .finally(() => writeChecks.delete(topic))
    if (problem?.isDenied === true) throw problem
    writeChecks.set(topic, 'passed')
  }
}
