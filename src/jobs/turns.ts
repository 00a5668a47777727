/**
 * Lets the event loop turn while jobs follow each other without I/O. Otherwise a backlog would starve timers, sockets
 * and signals, and with them the touches that keep other jobs reserved.
 *
 * @example while (isTurnOver()) await nextTurn()
 */
import { setImmediate } from 'node:timers/promises'
import { systemClock } from '../base/clock.ts'

const turnMsMax = 5

let turn: Promise<void> | undefined
let beganMs = 0

/** Whether jobs have had their share of this turn. The work must follow without an `await`, or others come between. */
export function isTurnOver (): boolean {
  if (turn !== undefined) return systemClock.monotonicMs() - beganMs > turnMsMax
  beganMs = systemClock.monotonicMs()
  turn = setImmediate().then(() => { turn = undefined })
  return false
}

export async function nextTurn (): Promise<void> {
  await turn
}
