import t from 'tap'
import type { Term } from '../../../../src/base/ids.ts'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { PendingMessages } from '../../../../src/actors/partition/pending/pending-messages.ts'
import { override } from '../../../support/override.ts'
import { Site } from './model/site.ts'

t.test('a file of rows that was read before the log was cut is not taken: bodies may stand elsewhere since', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0 })
  const site = new Site(PendingMessages, 1)
  const arrive = (): void => {
    while (site.bag.length > 0) site.receive(0)
  }
  site.lead(1 as Term)
  site.commit(1)
  site.put('a', false)
  arrive()
  site.commit(2)
  const put = site.log.batches[1]!
  site.restart(true)
  t.equal(site.log.rows?.offset, 2)
  site.cut(1)
  site.hear(2 as Term, 1, put, 2)
  arrive()
  t.equal(site.rows, '1 due 5: a')
})
