/**
 * A long sequence of reads and requests that runs beside an actor. Only the actor may send messages or change its own
 * state, so the task waits for it at each such step. The first comment of the task's owner lists the state that is
 * exempt from this. The actor must offer the task every message.
 */
import type { Message, Post } from '../../../base/effect.ts'
import type { ActorId } from '../../../base/ids.ts'
import { isReply, type Outbox, type Reply, type Request, type RequestBody } from '../../../runtime/actor.ts'
import { copied } from '../held-requests.ts'

const stepDue: Message = { kind: 'task-step' }

export class ActorTask {
  readonly #stop = new AbortController()
  #post!: Post
  #ended: Promise<void> | undefined
  #step: ((out: Outbox, now: number) => void) | undefined
  #request: { readonly correlation: number, readonly resolve: (reply: Reply) => void } | undefined
  /** Ends the current wait. */
  #reject: ((reason: unknown) => void) | undefined

  /** @param work  never throws; it returns the message that tells the actor of the task's end */
  constructor (out: Outbox, work: (task: ActorTask) => Promise<Message>) {
    out.effect({
      run: post => {
        this.#post = post
        this.#ended = work(this).then(post)
      }
    })
  }

  /** Aborted when the actor closes. All waits then throw. */
  get signal (): AbortSignal {
    return this.#stop.signal
  }

  inActor<Result> (step: (out: Outbox, now: number) => Result | Promise<Result>): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.signal.throwIfAborted()
      this.#reject = reject
      this.#step = (out, now) => {
        Promise.resolve(step(out, now)).then(resolve, reject)
      }
      this.#post(stepDue)
    })
  }

  sleep (ms: number): Promise<void> {
    return this.inActor(out =>
      new Promise(resolve => {
        this.#step = () => resolve()
        out.timer(ms, stepDue)
      })
    )
  }

  /** Resolves to the reply, which may be `undeliverable`. Its bytes are copied, because the actor only borrows them. */
  ask<M extends Request> (to: ActorId, body: NoInfer<RequestBody<M>>, deadlineMs: number): Promise<Reply> {
    return this.inActor(out =>
      new Promise(resolve => {
        this.#request = { correlation: out.ask<M>(to, body, deadlineMs), resolve }
      })
    )
  }

  /** @returns whether the message was for this task */
  receive (message: Message, out: Outbox, now: number): boolean {
    if (message.kind === stepDue.kind) this.#step!(out, now)
    else if (isReply(message) && message.correlation === this.#request?.correlation) {
      this.#request.resolve(copied(message))
      this.#request = undefined
    } else return false
    return true
  }

  /** Resolves once the task has closed its files. */
  async close (): Promise<void> {
    this.#stop.abort()
    this.#reject?.(this.signal.reason)
    await this.#ended
  }
}
