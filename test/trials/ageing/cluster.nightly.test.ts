import t from 'tap'
import { checkYear } from './bounds.ts'

t.test('a cluster of three holds what is alive, not what has happened', async t => await checkYear(t, 3))
