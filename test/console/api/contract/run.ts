/** `npm run trial api` is a short round with a fixed seed; `--examples 30 --seed 7` searches for longer. */
import { parseArgs } from 'node:util'
import { runContract } from './trial.ts'

const { values: { examples, seed } } = parseArgs({
  options: { examples: { type: 'string', default: '2' }, seed: { type: 'string', default: '1' } }
})
console.log(await runContract(Number(examples), Number(seed)))
