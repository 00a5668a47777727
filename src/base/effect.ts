/**
 * An effect is work outside an actor (disk, CPU, another process). The actor emits it inside `receive`, the actor
 * system runs it after `receive` has returned, and its result comes back as a message.
 */
export interface Message {
  readonly kind: string
}

/**
 * Puts a message into the mailbox of the actor that emitted the effect. It may be called at any time; the message is
 * dropped if the actor has restarted since. Name the type of an object literal, so that the compiler checks it:
 * `post<LogJobDone>({ … })`.
 */
export type Post = <M extends Message>(message: NoInfer<M>) => void

export interface Effect {
  /**
   * Starts the work, which may call `post` before this method returns or later. It never throws: failures are posted.
   */
  run(post: Post): void
}

export interface EffectSink {
  effect(effect: Effect): void
}
