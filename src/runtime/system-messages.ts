/** What the actor systems of a broker's threads tell each other. */
import type { Message } from '../base/effect.ts'
import type { ActorId, ThreadIndex } from '../base/domain/ids.ts'
import type { Undeliverable } from './actor.ts'
import { ActorState } from './placement.ts'

/** No actor has this id. */
export const systemId = 0xffffff as ActorId

/** Requests sent to the actor before `version` of its placement will not be answered. */
export interface ActorDown extends Message {
  readonly kind: 'actor-down'
  readonly actor: ActorId
  readonly version: number
  readonly reason: Undeliverable['reason']
}
/** Nothing that `from` sent to the actor before will follow: the actor leaves its thread. */
export interface EndMark extends Message {
  readonly kind: 'end-mark'
  readonly actor: ActorId
  readonly from: ThreadIndex
}
export type SystemMessage = ActorDown | EndMark

export function endMark (actor: ActorId, from: ThreadIndex): EndMark {
  return { kind: 'end-mark', actor, from }
}

/** Why an actor in this state does not answer. */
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
