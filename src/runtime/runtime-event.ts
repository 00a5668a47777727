/** The notable events of actors and threads. They are the only source of the runtime's log lines and counters. */
import type { ActorId, ThreadIndex } from '../base/ids.ts'

export type RuntimeEvent =
  { readonly kind: 'actor-running', readonly actor: ActorId, readonly attempt: number } |
  {
    readonly kind: 'actor-crashed'
    readonly actor: ActorId
    readonly attempt: number
    readonly restartMs: number
    readonly error: Error
  } |
  { readonly kind: 'actor-reopens', readonly actor: ActorId, readonly reason: string } |
  { readonly kind: 'actor-given-up', readonly actor: ActorId, readonly attempt: number, readonly error: Error } |
  { readonly kind: 'actor-close-failed', readonly actor: ActorId, readonly error: Error } |
  /**
   * An actor is overdue in closing, so its files may still be open. A worker thread exits on this event. A runtime
   * without worker threads keeps waiting for the actor.
   */
  { readonly kind: 'actor-close-late', readonly actor: ActorId, readonly closeMs: number } |
  { readonly kind: 'actor-lost', readonly actor: ActorId, readonly error: Error } |
  {
    readonly kind: 'thread-silent'
    readonly thread: ThreadIndex
    readonly silentMs: number
    readonly actor: ActorId | -1
  } |
  { readonly kind: 'thread-stuck', readonly thread: ThreadIndex, readonly actor: ActorId | -1 } |
  {
    readonly kind: 'thread-exited'
    readonly thread: ThreadIndex
    readonly code: number
    readonly actor: ActorId | -1
    readonly error: Error | undefined
  } |
  {
    readonly kind: 'thread-replaced'
    readonly thread: ThreadIndex
    readonly attempt: number
    readonly actors: number
  } |
  { readonly kind: 'thread-started', readonly thread: ThreadIndex } |
  { readonly kind: 'thread-not-started', readonly thread: ThreadIndex, readonly reason: string } |
  { readonly kind: 'thread-given-up', readonly thread: ThreadIndex, readonly attempt: number } |
  /** The closing of the actors at shutdown has made progress. */
  { readonly kind: 'close-progressed' }

export type OnRuntimeEvent = (event: RuntimeEvent) => void
