/** A refused connection does not always mean that the peer has stopped. */
import t from 'tap'
import type { MemberId } from '../../../src/base/ids.ts'
import { Outages } from '../../../src/net/peers/outages.ts'

t.test('a peer that refuses connections is not absent while its own connections work', async t => {
  const [outages, peer] = [new Outages(), 2 as MemberId]
  outages.begin(peer)
  outages.failed(peer, true, 0)
  outages.heard(peer, 1000)
  t.same(outages.list(1000), [[peer, 'absent']], 'that report may be about the time before it stopped')
  outages.heard(peer, 4000)
  t.same(outages.list(4000), [[peer, 'unclear']])
  t.same(outages.list(8000), [[peer, 'absent']])
})
