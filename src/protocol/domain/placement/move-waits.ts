/** The reasons why the move of a partition does not advance, and how they are put to an operator. */
import { printable } from '../../../base/text/printable.ts'

/** Why a broker can neither take a new replica nor count for a majority. */
export type Trouble = 'down' | 'lost' | 'full' | 'disk' | 'cut' | 'stalled'
export type WaitCause = Trouble | 'memory' | 'unfit' | 'leader' | 'broker' | 'place'

/** Why a move does not advance. */
export interface MoveWait {
  /**
   * The broker is `down`, has `lost` its data folder, is `full` or otherwise refuses writes, has a stalled `disk` or a
   * `cut` link, is otherwise `unfit`, or has `stalled` for an unknown reason. Or the move waits for a `leader`, for a
   * further `broker`, or for a `place` among the moves that run at a time. A move to a broker that is short of
   * `memory` does not start. Later versions may add causes.
   */
  readonly cause: string
  /** The broker that the move waits for, or -1 if the cause concerns none. */
  readonly broker: number
}

/** The moves that wait for the same reason. */
export interface WaitingMoves extends MoveWait {
  readonly count: number
}

const texts: Readonly<Record<WaitCause, string>> = {
  down: 'which is down',
  lost: 'which has lost its data folder',
  full: 'whose disk is full or refuses writes',
  disk: 'whose disk is stalled',
  cut: 'which cannot reach another broker',
  stalled: 'whose replica makes no progress',
  memory: 'which is short of memory',
  unfit: 'which is unfit to lead',
  leader: 'a leader',
  broker: 'a broker that could take the replica',
  place: 'other moves to end'
}

/**
 * Completes the sentence "The move waits for …".
 * @param nameOf  returns how a broker is shown
 */
export function waitText ({ cause, broker }: MoveWait, nameOf: (broker: number) => string = String): string {
  const text = texts[cause as WaitCause] ?? cause
  return printable(broker < 0 ? text : `broker ${nameOf(broker)}, ${text}`)
}
