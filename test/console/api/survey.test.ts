import t from 'tap'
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
