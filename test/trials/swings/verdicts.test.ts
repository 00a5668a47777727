import t from 'tap'
import type { Swing } from './trial.ts'
import { verdictsOf } from './verdicts.ts'

/** Returns what eight swings have missed. Each has ten seconds, and moves in the first. */
function missed (change: (at: number) => Partial<Swing> & { moves?: number, lateAt?: number }): string[] {
  const swings = Array.from({ length: 8 }, (_, at): Swing => {
    const { moves = 50, lateAt, ...rest } = change(at)
    const looks = Array.from({ length: 10 }, (_, s) => ({
      lateMs: s === lateAt ? 301 : 20,
      moves: s === 0 ? moves : 0
    }))
    return { kind: at % 2 === 0 ? 'spreading' : 'packing', looks, elections: 0, partitions: [], rssBytes: 1e9, ...rest }
  })
  return verdictsOf({ swings, sent: 1, retried: 0, changedLeaders: 0, movesMs: [], warnings: [] })
    .filter(({ isMet }) => isMet !== true).map(({ text }) => text)
}

t.test('each missed goal is named', async t => {
  t.same(missed(() => ({})), [])
  t.same(missed(() => ({ lateAt: 8 })), [], 'a late message far from any move is only reported')
  t.match(missed(at => at === 3 ? { lateAt: 2 } : {}), [/^packing: the greatest lateness was 301 ms/])
  t.match(missed(at => ({ elections: at === 2 ? 1 : 0 })), [/^1 elections/])
  t.match(missed(at => at % 2 === 1 ? { moves: 0 } : {}), [/^packing: replicas moved in 0 of 4/])
  t.match(missed(at => at === 6 ? { moves: 70 } : {}), [/^spreading: moves in each swing/])
  t.match(missed(at => ({ rssBytes: 1e9 + at * 5e7 })), [/^MiB/])
})
