import t from 'tap'
import { checkYear } from './bounds.ts'

t.test('a broker holds what is alive, not what has happened', async t => await checkYear(t, 1))

t.test('so does a cluster of three', async t => await checkYear(t, 3))
