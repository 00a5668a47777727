/** The checker of chains finds what is missing and what is there too often. */
import t from 'tap'
import { wrongCopies } from './copies.ts'

t.test('each message is there as often as it was sent', t => {
  t.equal(wrongCopies(['a', 'b', 'b'], ['b', 'a', 'b']), undefined)
  t.equal(wrongCopies(['a', 'b'], ['b']), '1 missing: a; of 2 messages')
  t.equal(wrongCopies(['a', 'b'], ['b', 'a', 'b']), '1 too often: b; of 2 messages')
  t.equal(wrongCopies(['a'], ['stranger']), '1 missing: a; 1 too often: stranger; of 1 messages')
  t.end()
})
