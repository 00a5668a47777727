import t from 'tap'
import { CheckpointThrottle } from '../../../src/actors/partition/checkpoint-throttle.ts'

t.test('fifty checkpoints a second never wait, and a crowd takes turns', async t => {
  const throttle = new CheckpointThrottle()
  const waits = (length: number, now: number): number[] => Array.from({ length }, () => throttle.reserve(now))
  for (let now = 0; now < 5000; now += 1000) t.equal(Math.max(...waits(50, now)), 0)
  const crowd = waits(1600, 10_000)
  t.same([crowd[99], crowd[100], crowd[1599]], [0, 20, 30_000])
  t.same(waits(1, 41_000), [0])
})
