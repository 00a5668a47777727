/** `npm run trial moves [-- --moves N]`: see trial.ts. */
import { parseArgs } from 'node:util'
import { runMoves } from './trial.ts'

const { values } = parseArgs({ options: { moves: { type: 'string', default: '100000' } } })
await runMoves(Number(values.moves), byClient => {
  const total = Object.values(byClient).reduce((sum, moves) => sum + moves, 0)
  console.log(`ok after ${total} moves: ${Object.entries(byClient).map(entry => entry.join(' ')).join(', ')}`)
})
