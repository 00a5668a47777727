/** An epoch of a producer id belongs to one instance of a producer. */
import type { Invariant, Violate } from '../invariant.ts'
import type { IdentityGiven } from '../transaction-observations.ts'

export class IdentityGivenOnce implements Invariant {
  readonly #violate: Violate
  readonly #owners = new Map<string, string>()

  constructor (violate: Violate) {
    this.#violate = violate
  }

  identityGiven ({ place, producerId, epoch, who }: IdentityGiven): void {
    const identity = `${place}: epoch ${epoch} of producer ${producerId}`
    const owner = this.#owners.get(identity)
    if (owner !== undefined && owner !== who) {
      this.#violate('IdentityGivenOnce', `${identity} was given to ${owner}, and to ${who}`)
    }
    this.#owners.set(identity, who)
  }
}
