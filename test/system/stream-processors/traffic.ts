/** The background loops of a trial, which write and read topics while faults happen. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumedMessage, RingMQ } from '../../../src/client/index.ts'
import type { Rig } from './rig.ts'

export type TextMessage = ConsumedMessage<string, string>

export const asText = { key: String, value: String }
const paceMs = 100

/**
 * Calls `write` ten times a second, with the number of earlier calls, until the trial ends.
 * @returns a function that ends the loop earlier, and waits for the last write
 */
export function feed (rig: Rig, write: (index: number) => Promise<unknown>): () => Promise<void> {
  const stopped = new AbortController()
  const done = (async () => {
    for (let index = 0; !stopped.signal.aborted; index++) await Promise.all([write(index), sleep(paceMs)])
  })().catch(error => rig.fail(error))
  rig.atEnd(async () => stopped.abort())
  return async () => {
    stopped.abort()
    await done
  }
}

/** Passes each committed message of a topic to `take`, from the first one until the trial ends. */
export function follow (rig: Rig, client: RingMQ, topic: string, take: (message: TextMessage) => void): void {
  const read = async (): Promise<void> => {
    await rig.eventually(async () => await client.admin().getTopicInfo(topic))
    // The reader reports each outage, and outlasts it.
    for await (const message of client.reader({ topic, deserializers: asText, onError: () => {} })) take(message)
  }
  read().catch(error => rig.fail(error))
}
