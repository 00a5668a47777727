/** The messages between the actor systems of a broker's threads. */
import type { Message } from '../../base/effect.ts'
import type { ActorId, ThreadIndex } from '../../base/ids.ts'
import type { Undeliverable } from '../actor.ts'
import { ActorState } from './placement.ts'

/** The address of the actor system itself. No actor has this id. */
export const systemId = 0xffffff as ActorId

/**
 * Announces that an actor has crashed, stopped or moved. A request will get no reply if it was sent while the actor's
 * version in the placement table was older than `version`.
 */
export interface ActorDown extends Message {
  readonly kind: 'actor-down'
  readonly actor: ActorId
  readonly version: number
  readonly reason: Undeliverable['reason']
}
/** Tells the old thread of a moving actor that thread `from` will send no more messages for that actor there. */
export interface EndMark extends Message {
  readonly kind: 'end-mark'
  readonly actor: ActorId
  readonly from: ThreadIndex
}
export type SystemMessage = ActorDown | EndMark

export function endMark (actor: ActorId, from: ThreadIndex): EndMark {
  return { kind: 'end-mark', actor, from }
}

/** Returns the reason why a message to an actor in this state is undeliverable. */
export function reasonOf (state: ActorState): Undeliverable['reason'] {
  switch (state) {
    case ActorState.starting:
    case ActorState.restarting:
      return 'restarting'
    case ActorState.running:
    case ActorState.moving:
      return 'moved'
    default:
      return 'dead'
  }
}
