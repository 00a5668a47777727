/**
 * Linearizable metadata reads, for the components of this broker that must not act on stale metadata. One request to
 * the active controller is in flight at a time. Reads that arrive meanwhile share the next request, because the reply
 * to the current one may reflect a moment before they arrived.
 */
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ActiveRequest, Respond } from './replies.ts'
import type { MetadataRead, ReadMetadata } from './messages.ts'

/**
 * The callback of a metadata read. `known` is true if this broker has applied everything that was committed before the
 * read began, and false if that could not be confirmed.
 */
type Known = (known: boolean, out: Outbox) => void

/** The limit on waiting reads, which pile up while an active controller without a majority cannot reply. */
const waitingMax = 10_000

export class CurrentMetadata {
  readonly #ask: (request: ActiveRequest, respond: Respond) => void
  readonly #publish: () => void
  #isRequested = false
  #waiting: Known[] = []

  /** @param publish  publishes the replayed metadata to the network actors */
  constructor (ask: (request: ActiveRequest, respond: Respond) => void, publish: () => void) {
    this.#ask = ask
    this.#publish = publish
  }

  /** Whether so many reads wait that those of clients must be rejected. */
  get isFull (): boolean {
    return this.#waiting.length >= waitingMax
  }

  read (done: Known): void {
    this.#waiting.push(done)
    if (!this.#isRequested) this.#next()
  }

  /** Brings this broker's metadata up to date at a network actor's request, publishes it, and then replies. */
  respond ({ replyTo, correlation }: ReadMetadata, out: Outbox): void {
    const done: Known = (known, out) => {
      this.#publish()
      const errorCode = known ? ErrorCode.NONE : ErrorCode.NOT_CONTROLLER
      out.tell<MetadataRead>(replyTo, { kind: 'metadata-read', correlation, errorCode, errorMessage: null })
    }
    if (this.isFull) done(false, out)
    else this.read(done)
  }

  #next (): void {
    const waiting = this.#waiting
    this.#waiting = []
    this.#isRequested = true
    this.#ask({ kind: 'read-metadata', timeoutMs: 0 }, (reply, out) => {
      this.#isRequested = false
      const known = reply.kind === 'metadata-read' && reply.errorCode === ErrorCode.NONE
      for (const done of waiting) done(known, out)
      if (this.#waiting.length > 0 && !this.#isRequested) this.#next()
    })
  }
}
