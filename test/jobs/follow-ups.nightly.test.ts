/** The kills of follow-ups.integration.test.ts, many times over. */
import t from 'tap'
import { checkFollowUps } from './follow-up-kills.ts'

t.test('a worker is killed 200 times when it has completed a job', t => checkFollowUps(t, 200))
