/**
 * Reads of the metadata as they are at this moment, for everything on this broker that must not go by an old state of them. The active
 * controller is asked once at a time: who comes meanwhile shares the next question, as this one may be answered with a moment before his.
 */
import { ErrorCode } from '../../base/domain/error-code.ts'
import type { Outbox } from '../../runtime/actor.ts'
import type { ActiveRequest, Respond } from './replies.ts'
import type { MetadataRead, ReadMetadata } from './messages.ts'

/** `known`: the replayed state has all that was committed before the question. False: nobody could say what that is. */
type Known = (known: boolean, out: Outbox) => void

/** An active controller that reaches no majority does not answer until it is deposed. */
const waitingMax = 10_000

export class CurrentMetadata {
  readonly #ask: (request: ActiveRequest, respond: Respond) => void
  readonly #publish: () => void
  #isRequested = false
  #waiting: Known[] = []

  /** @param publish  tells the network actors what has been replayed */
  constructor (ask: (request: ActiveRequest, respond: Respond) => void, publish: () => void) {
    this.#ask = ask
    this.#publish = publish
  }

  read (done: Known): void {
    this.#waiting.push(done)
    if (!this.#isRequested) this.#next()
  }

  /** For a network actor. */
  respond ({ replyTo, correlation }: ReadMetadata, out: Outbox): void {
    const done: Known = (known, out) => {
      this.#publish()
      const errorCode = known ? ErrorCode.NONE : ErrorCode.NOT_CONTROLLER
      out.tell<MetadataRead>(replyTo, { kind: 'metadata-read', correlation, errorCode, errorMessage: null })
    }
    if (this.#waiting.length < waitingMax) this.read(done)
    else done(false, out)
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
