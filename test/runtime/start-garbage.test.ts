import t from 'tap'
import { FirstRest } from '../../src/runtime/threads/start-garbage.ts'

t.test('a thread rests for the first time when it has hardly worked for five seconds on end', async t => {
  let rests = 0
  const rest = new FirstRest(() => {
    rests++
  })
  for (let i = 0; i < 4; i++) rest.passed(1000, 0.01)
  rest.passed(1000, 0.3)
  for (let i = 0; i < 4; i++) rest.passed(1000, 0.04)
  t.equal(rests, 0)
  rest.passed(1000, 0)
  t.equal(rests, 1)
  for (let i = 0; i < 20; i++) rest.passed(1000, 0)
  t.equal(rests, 1, 'once')
})
