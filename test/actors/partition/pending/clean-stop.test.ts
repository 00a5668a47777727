import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { replayLimits } from '../../../../src/actors/partition/pending/log-replay.ts'
import { PendingMessages } from '../../../../src/actors/partition/pending/pending-messages.ts'
import { TurnShare } from '../../../../src/actors/partition/pending/turn-share.ts'
import type { Term } from '../../../../src/base/ids.ts'
import { override } from '../../../support/override.ts'
import { Site } from './model/site.ts'

t.test('the large stores of a thread are saved in separate turns, also if one fails', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0, smallSlotsMax: 0 })
  const events: string[] = []
  const replays = [1, 2, 3].map(number => {
    const site = new Site(PendingMessages, 1)
    site.lead(1 as Term)
    site.commit(1)
    site.put('a', false)
    while (site.bag.length > 0) site.receive(0)
    site.commit(2)
    site.log.saveLastStore = async () => {
      events.push(`encoded ${number}`)
      await nextTurn()
      events.push('turn')
      if (number === 2) throw new Error('EIO')
    }
    return site.pending['replay']!
  })
  const share = new TurnShare(() => 0)
  const results = await Promise.allSettled(replays.map(async replay => await replay.close(share)))
  t.same(events, ['encoded 1', 'turn', 'encoded 2', 'turn', 'encoded 3', 'turn'])
  t.same(results.map(({ status }) => status), ['fulfilled', 'rejected', 'fulfilled'])
})

t.test('a stop that has no time left saves only a store whose outcomes the log may lack', async t => {
  override(t, replayLimits, { unsavedBytesMax: 0, closeMsMax: 0 })
  for (const keepsOutcomes of [false, true]) {
    const site = new Site(PendingMessages, 1)
    site.lead(1 as Term)
    site.commit(1)
    site.put('a', false)
    while (site.bag.length > 0) site.receive(0)
    site.commit(2)
    const replay = site.pending['replay']!
    replay.store.outcomes.add(0, 1, 0)
    await replay.close(new TurnShare(() => 0), keepsOutcomes)
    t.equal(site.log.snapshot !== undefined, keepsOutcomes)
  }
})
