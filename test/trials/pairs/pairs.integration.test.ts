import t from 'tap'
import { firstSeed } from '../../support/seeds.ts'
import { failuresOf } from './kit.ts'

t.test('programs that combine features do what the manual says', async t => {
  t.strictSame(await failuresOf('--from', String(firstSeed), '--count', '40'), [])
})

t.test('so do programs with a rate and holds for the keys of jobs', async t => {
  t.strictSame(await failuresOf('--jobs', '--from', String(firstSeed), '--count', '12'), [])
})
