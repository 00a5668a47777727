// own process: it sets environment variables and the working folder
/** Every value of every command that changes something, with every mistake. */
import t from 'tap'
import { mistakeNames } from './mistakes.ts'
import { tryValues } from './value-trial.ts'

await t.test('all mistakes', { timeout: 3_600_000 }, async t => await tryValues(t, () => mistakeNames))
