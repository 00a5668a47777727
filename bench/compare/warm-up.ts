/** The unmeasured turns before a case's rounds. */
import { allEnded, figure } from '../harness.ts'
import type { Turn } from './case.ts'

/** A server is warm when its compilers take less than this share of its CPU. */
export const compilingShareMax = 0.05

/** A JVM compiles in waves, so one quiet turn proves little. */
const warmTurnsMin = 3

interface Work {
  turn(): Promise<Pick<Turn, 'compilingShare'>>
}

export interface WarmUp {
  /** Every server gets this many turns. */
  readonly min: number
  /** A JVM that is not warm gets further turns, up to this many. */
  readonly max: number
  /** No further turn begins after this time. */
  readonly secondsMax?: number | undefined
  /** The servers work at the same time, which fills the cores that one of them leaves idle. */
  readonly isConcurrent?: boolean
  /** Warm servers go on with the others. One that idled meanwhile would cost a tenth more in the next round. */
  readonly keepsAll?: boolean
}

/**
 * Only a JVM can ask for further turns. V8's helper threads also collect garbage, so their share does not show when
 * RingMQ is warm, and its versions get equally many turns.
 */
export async function warmUp (works: readonly Work[], plan: WarmUp, report: (text: string) => void): Promise<void> {
  const { min, max, secondsMax = Infinity, isConcurrent = false, keepsAll = false } = plan
  const endMs = performance.now() + 1000 * secondsMax
  /** The turns that each server must still spend warm. */
  const cold = new Map<Work, number>()
  for (let done = 0; done < min || (cold.size > 0 && done < max && performance.now() < endMs); done++) {
    const run = async (work: Work): Promise<void> => {
      const { compilingShare = 0 } = await work.turn()
      if (compilingShare > 0) {
        report(`unmeasured turn ${done + 1}: ${figure(100 * compilingShare)}% of CPU for compilers`)
      }
      const left = compilingShare < compilingShareMax ? (cold.get(work) ?? 0) - 1 : warmTurnsMin
      if (left > 0) cold.set(work, left)
      else cold.delete(work)
    }
    const due = done < min || keepsAll ? works : [...cold.keys()]
    if (isConcurrent) await allEnded(due.map(run))
    else for (const work of due) await run(work)
  }
}
