import t from 'tap'
import { checkYear } from './bounds.ts'

t.test('after half a year, a broker holds what is alive, not what has happened', async t => await checkYear(t, 1, 26))
