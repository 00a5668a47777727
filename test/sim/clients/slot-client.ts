/**
 * Asks where message groups go, all the time and each time another broker: an answer must never be another one than
 * before.
 */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { orderedSlots } from '../../../src/protocol/apis/ordered-slots.ts'
import type { Invariant } from '../invariant.ts'
import type { SimClient } from './sim-client.ts'

/** Few, so that several askers want the same ones for the first time. */
const slots = 40
const requestedMax = 3

export class SlotClient {
  readonly #client: SimClient
  readonly #pauseMs: number
  readonly #tell: (what: (invariant: Invariant) => void) => void
  #stopped = false

  /** @param pauseMs  between two questions, about */
  constructor (client: SimClient, pauseMs: number, tell: (what: (invariant: Invariant) => void) => void) {
    this.#client = client
    this.#pauseMs = pauseMs
    this.#tell = tell
  }

  start (): void {
    const client = this.#client
    if (!this.#stopped) client.later(this.#pauseMs * 2 * client.random.next(), () => this.#ask())
  }

  stop (): void {
    this.#stopped = true
  }

  #ask (): void {
    const client = this.#client
    const requested = Array.from({ length: 1 + client.below(requestedMax) }, () => client.below(slots))
    client.call(client.anyServer(), orderedSlots, 0, { name: client.topic, slots: requested }, response => {
      if (response?.errorCode === ErrorCode.NONE) {
        for (const [i, slot] of requested.entries()) {
          this.#tell(invariant =>
            invariant.slotObserved?.({
              topic: client.topic,
              slot,
              partition: response.partitions[i]!,
              who: client.name
            })
          )
        }
      }
      this.start()
    })
  }
}
