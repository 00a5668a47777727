import { RingMQError } from './error.ts'

/**
 * A request was routed to a partition of a deleted topic, and the new topic of that name lacks it. Repeating the
 * request cannot help, but repeating the call does, because the client now knows the new topic.
 */
export class PartitionGoneError extends RingMQError {
  constructor (topic: string, partition: number) {
    const text = `topic ${topic} was deleted, and created again without partition ${partition}; repeat the call`
    super('UNKNOWN_TOPIC_OR_PARTITION', text, { canRetry: true })
  }
}
