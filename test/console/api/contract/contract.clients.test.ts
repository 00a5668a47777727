/** A short round of `npm run trial api`. */
import t from 'tap'
import { runContract } from './trial.ts'

t.match(await runContract(2, 1), /\b[1-9]\d{2,} generated/, 'hundreds of generated requests pass all checks')
