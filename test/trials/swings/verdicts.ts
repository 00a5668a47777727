/** Judges what a run of the trial has seen. */
import { median } from '../../../bench/harness.ts'
import { type Outcome, sum, type Swing } from './trial.ts'

export interface Verdict {
  /** Undefined: the run was too short to tell. */
  readonly isMet: boolean | undefined
  readonly text: string
}

const lateMsMax = 300
/** The last third of a run may exceed the first by these factors. */
const growthMax = { moves: 1.2, memory: 1.1 }
/** A move is counted at its end, so the messages that it delays arrive within this many looks of that. */
const nearLooks = 2

export const movesOf = ({ looks }: Swing): number => sum(looks.map(({ moves }) => moves))
const mebibytesOf = ({ rssBytes }: Swing): number => Math.round(rssBytes / 2 ** 20)

/** Returns the greatest lateness in each of the swing's seconds with moves, or in each of the others. */
function latenessOf ({ looks }: Swing, withMoves: boolean): number[] {
  const hasMoves = (at: number): boolean =>
    looks.slice(Math.max(0, at - nearLooks), at + nearLooks + 1).some(({ moves }) => moves > 0)
  return looks.filter((_, at) => hasMoves(at) === withMoves).map(({ lateMs }) => lateMs)
}

const wordsOf = (lateMs: readonly number[]): string =>
  lateMs.length === 0
    ? 'no second'
    : `${Math.max(...lateMs)} ms (median ${median(lateMs)}; ${
      lateMs.filter(ms => ms > lateMsMax).length
    } of ${lateMs.length} seconds above ${lateMsMax})`

export const lineOf = (swing: Swing): string =>
  `${swing.kind}: ${movesOf(swing)} moves, ${swing.elections} elections, partitions ${
    swing.partitions.map(own => own.join('+')).join(' ')
  }, ${mebibytesOf(swing)} MiB, lateness ${wordsOf(latenessOf(swing, true))}, without moves ${
    wordsOf(latenessOf(swing, false))
  }`

/** Compares the first and the last third of the values, each by its `typical` one. */
function growthOf (what: string, all: number[], typical: (some: number[]) => number, factorMax: number): Verdict {
  const third = Math.floor(all.length / 3)
  const text = `${what}: ${all.join(' ')}`
  if (third === 0) return { isMet: undefined, text }
  const [first, last] = [typical(all.slice(0, third)), typical(all.slice(-third))]
  return { isMet: last <= factorMax * first, text: `${text}; ${first} in the first third, and ${last} in the last` }
}

export function verdictsOf ({ swings, sent, retried, changedLeaders }: Outcome): Verdict[] {
  const elections = sum(swings.map(swing => swing.elections))
  const calm = swings.filter(({ kind }) => kind !== 'spreading')
  return [
    { isMet: true, text: `${sent} messages arrived once and in order; no send failed, and ${retried} were retried` },
    { isMet: elections + changedLeaders === 0, text: `${elections} elections, ${changedLeaders} changed leaders` },
    ...Array.from(Map.groupBy(swings, ({ kind }) => kind)).flatMap(([kind, own]) => {
      const [moving, still] = [true, false].map(withMoves => own.flatMap(swing => latenessOf(swing, withMoves)))
      const moved = own.filter(swing => movesOf(swing) > 0).length
      return [
        { isMet: moved > 0, text: `${kind}: replicas moved in ${moved} of ${own.length} swings` },
        {
          isMet: moving!.every(ms => ms <= lateMsMax),
          text: `${kind}: the greatest lateness was ${wordsOf(moving!)}, and without moves ${wordsOf(still!)}`
        },
        // The balancer's backoff leaves many swings without a move, so the greatest count is compared.
        growthOf(`${kind}: moves in each swing`, own.map(movesOf), some => Math.max(...some), growthMax.moves)
      ]
    }),
    // Caches still fill in the first swing.
    growthOf(
      'MiB of all brokers after each further calm swing',
      calm.slice(1).map(mebibytesOf),
      median,
      growthMax.memory
    )
  ]
}
