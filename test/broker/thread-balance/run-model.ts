/** `npm run trial balance-model [-- --seeds N --seed FIRST]`: see model.ts. */
import { parseArgs } from 'node:util'
import { type Outcome, runModel } from './model.ts'

const { values } = parseArgs({
  options: { seeds: { type: 'string', default: '2000' }, seed: { type: 'string', default: '1' } }
})
const outcomes: Outcome[] = []
for (let seed = Number(values.seed); seed < Number(values.seed) + Number(values.seeds); seed++) {
  try {
    outcomes.push(await runModel(seed))
  } catch (error) {
    console.error(`${(error as Error).message}: npm run trial balance-model -- --seeds 1 --seed ${seed}`)
    process.exitCode = 1
  }
}
const moves = outcomes.flatMap(({ moves }) => moves)
const times = outcomes.flatMap(({ settledMs }) => settledMs).filter(ms => ms > 0).sort((a, b) => a - b)
const seconds = (share: number): number => (times[Math.ceil(share * times.length) - 1] ?? 0) / 1000
console.log(
  `${outcomes.length} of ${values.seeds} seeds settled, with ${moves.length} moves, of which ` +
    `${moves.filter(({ reason }) => reason === 'load').length} were for load; the last move of a phase came after ` +
    `${seconds(0.5)} s (median), ${seconds(0.99)} s (p99) and ${seconds(1)} s (most)`
)
