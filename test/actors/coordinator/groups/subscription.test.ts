/** A consumer's metadata comes from a client, so every length in it may be wrong. */
import t from 'tap'
import { subscribedTopics } from '../../../../src/actors/coordinator/groups/subscription.ts'

const header = (count: number): number[] => [0, 3, 0, 0, 0, count]
const parse = (...bytes: number[]): string[] | undefined => subscribedTopics(Uint8Array.from(bytes))?.keys().toArray()

t.test('the topics are read from the whole list, and from none of its prefixes', async t => {
  const whole = [...header(3), 0, 2, 97, 98, 0, 1, 99, 0, 0]
  t.same([parse(...whole), parse(...whole, 255), parse(...header(0))], [['ab', 'c', ''], ['ab', 'c', ''], []])
  t.same(whole.flatMap((_, length) => parse(...whole.slice(0, length)) === undefined ? [] : [length]), [])
})

t.test('a name with a negative or excessive length is no subscription', async t => {
  t.same([parse(...header(1), 255, 255, 97), parse(...header(1), 0, 2, 97)], [undefined, undefined])
})
