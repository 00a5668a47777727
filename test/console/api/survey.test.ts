import t from 'tap'
import { sumOfSizes } from '../../../src/console/api/routes/topics.ts'
import { ConnectionError } from '../../../src/client/errors/connection-error.ts'
import { Survey } from '../../../src/console/api/survey/survey.ts'
import type { RouteContext } from '../../../src/console/route-context.ts'

t.test('a silent broker is asked once, and all that it would have told is named as missing', async t => {
  const survey = new Survey({ signal: new AbortController().signal } as RouteContext)
  let requests = 0
  const ask = async (): Promise<never> => {
    requests++
    throw new ConnectionError({ host: '127.0.0.1', port: 1 }, 'TIMEOUT')
  }
  for (const what of ['the groups', 'the offsets', 'the offsets']) await survey.attempt(what, ask, 2)
  t.equal(requests, 1)
  t.same(survey.gaps.map(({ detail }) => detail.split(':')[0]), [
    'the groups of broker 2 are missing',
    'the offsets of broker 2 are missing'
  ])
})

t.test("the sums of a topic's archive are unknown if a partition's part is, and its failure is still shown", async t => {
  const failure = { problem: 'unavailable', message: 'down' } as const
  const archive = { archivedBytes: 3, backlogBytes: 2, backlogMs: 1, failure }
  const part = { partition: 0, localBytes: 2, totalBytes: 5, archive }
  t.same(sumOfSizes([part, part]).archive, { archivedBytes: 6, backlogBytes: 4, backlogMs: 1, failure })
  t.same(sumOfSizes([part, null]).archive, { archivedBytes: null, backlogBytes: null, backlogMs: null, failure })
})
