/** A producer goes on as long as no other instance takes its place, and no transaction of it is open for too long. */
import type { Invariant, Violate } from '../invariant.ts'
import type { ProducerStopped } from '../transaction-observations.ts'

export class StoppedForReason implements Invariant {
  readonly #violate: Violate

  constructor (violate: Violate) {
    this.#violate = violate
  }

  producerStopped ({ who, errorCode, reason }: ProducerStopped): void {
    if (reason === undefined) {
      this.#violate(
        'StoppedForReason',
        `${who} was told ${errorCode}, though nobody has taken its place, and its time is not up`
      )
    }
  }
}
