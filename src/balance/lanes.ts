/**
 * Runs the moves of one plan, several at a time. They share the cores and the disk, so too many at once would only make
 * each pause longer. How many fit depends on the machine and on whether the target threads have compiled their code.
 * The moves therefore begin in one lane. A quick move opens another lane if the plan would otherwise take too long, and
 * a slow one closes its own.
 */
import { movesAtOnceMax } from './shedding.ts'

const planMsMax = 5000
/** A move is quick if it takes no longer than this, or than `slowdownMax` times the plan's quickest move. */
const quickMsMax = 50
const slowdownMax = 1.5
/** That time grows with each move that runs alone, so that one unusually quick move does not hold up all others. */
const forgetting = 1.1

/** @param moves  begins the next of at most `count` moves each time it is advanced. A move must not reject. */
export async function runInLanes (moves: Iterator<Promise<void>>, count: number, now: () => number): Promise<void> {
  let lanes = 0
  let quickestMs = Infinity
  const runLane = async (): Promise<void> => {
    const opened: Array<Promise<void>> = []
    lanes++
    for (let beganAt = now(), move = moves.next(); move.done !== true; beganAt = now(), move = moves.next()) {
      const beganAlone = lanes === 1
      await move.value
      const tookMs = now() - beganAt
      const isQuick = tookMs <= quickMsMax || (quickestMs < Infinity && tookMs <= slowdownMax * quickestMs)
      quickestMs = Math.min(tookMs, beganAlone ? forgetting * quickestMs : quickestMs)
      if (!isQuick && lanes > 1) break
      if (isQuick && lanes < Math.min(movesAtOnceMax, count * tookMs / planMsMax)) opened.push(runLane())
    }
    lanes--
    await Promise.all(opened)
  }
  await runLane()
}
