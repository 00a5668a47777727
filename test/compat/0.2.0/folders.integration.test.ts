/** Folders that brokers of 0727fdaa wrote (`write.ts`), opened by today's. */
import t from 'tap'
import { open } from './folders.ts'

t.test('what one broker stored', async t => await open(t, 'one'))

t.test('what three secured brokers stored', async t => await open(t, 'three'))
