/**
 * Runs the moves of one plan, several at a time. They share the cores and the disk, so too many at once would only make
 * each pause longer. How many fit depends on the machine and on whether the target threads have compiled their code.
 * The moves therefore begin in one lane. A quick move opens another lane if the plan would otherwise take too long, and
 * a slow one closes its own.
 *
 * Even one lane is too much while compiling takes all cores. More threads would not help then, so early in a plan, a
 * move that was slow for lack of cores is followed by a pause of the same length.
 */
import { movesAtOnceMax } from './shedding.ts'

const planMsMax = 5000
/** A move is quick if it takes no longer than this, or than `slowdownMax` times the plan's quickest move. */
const quickMsMax = 50
const slowdownMax = 1.5
/** That time grows with each move that runs alone, so that one unusually quick move does not hold up all others. */
const forgetting = 1.1
/** Cores are scarce if the thread has waited for one for this share of a move. */
const starvedShareMin = 0.2
/** Pauses end this long after a plan has begun, so they delay it by no more than that. */
const backoffMsMax = 5000

export interface Backoff {
  /** Returns the share of the time since the last call in which this thread waited for a core. */
  starvedShare(): number
  sleep(ms: number): Promise<void>
}

/** @param moves  begins the next of at most `count` moves each time it is advanced. A move must not reject. */
export async function runInLanes (
  moves: Iterator<Promise<void>>,
  count: number,
  now: () => number,
  backoff?: Backoff
): Promise<void> {
  const backoffUntil = now() + backoffMsMax
  backoff?.starvedShare()
  let lanes = 0
  let quickestMs = Infinity
  const runLane = async (): Promise<void> => {
    const opened: Array<Promise<void>> = []
    lanes++
    for (let beganAt = now(), move = moves.next(); move.done !== true; beganAt = now(), move = moves.next()) {
      const beganAlone = lanes === 1
      await move.value
      const tookMs = now() - beganAt
      const pauseMs = Math.min(tookMs, backoffUntil - now())
      const isStarved = backoff !== undefined && pauseMs > 0 && backoff.starvedShare() >= starvedShareMin
      const isQuick = tookMs <= quickMsMax ||
        (!isStarved && quickestMs < Infinity && tookMs <= slowdownMax * quickestMs)
      quickestMs = Math.min(tookMs, beganAlone ? forgetting * quickestMs : quickestMs)
      if (!isQuick && lanes > 1) break
      if (!isQuick && isStarved) await backoff.sleep(pauseMs)
      if (isQuick && lanes < Math.min(movesAtOnceMax, count * tookMs / planMsMax)) opened.push(runLane())
    }
    lanes--
    await Promise.all(opened)
  }
  await runLane()
}
