/** Waiting runs and the flag of buried debounced jobs stay out of the log while a broker of the release replays it. */
import t from 'tap'
import { until } from '../../support/until.ts'
import { install } from '../kit/installation.ts'
import { levelsOf } from '../kit/offsets.ts'
import { openRelease, withoutRelease } from './release.ts'

t.test('both begin with the last upgraded broker', { skip: withoutRelease, timeout: 600_000 }, async t => {
  const brokers = await install(t, 3)
  const env = { RINGMQ_RAFT_ELECTION_RTT: '30' }
  await brokers.start({ env, roots: [openRelease().root] })
  await using clients = await brokers.connect()
  // The new cluster reaches the release's feature level a moment after its start.
  const { level } = openRelease()
  await until(async () => (await levelsOf(clients.raw, brokers.cluster.addresses)).every(found => found === level))
  const queue = clients.sdk.jobs()
  const flagAfterBurial = async (): Promise<boolean | undefined> => {
    const id = await queue.put('saves', '', { debounceId: 'document' })
    await queue.bury((await queue.reserve('saves'))!)
    return (await queue.peek(id))!.wasDebounced
  }
  const set = async (): Promise<unknown> =>
    await queue.setSchedule('report', { topic: 'reports', body: '' }, { every: '1h', overlap: 'wait' })

  t.equal(await flagAfterBurial(), undefined)
  await t.rejects(set(), { message: /feature level 15|overlap must be/ })
  // From here on, a broker of this version is sure to lead.
  await brokers.cluster.stop(0)
  await t.rejects(set(), { message: /feature level 15/ })
  t.equal(await flagAfterBurial(), undefined)

  await brokers.start({ env, roots: [] })
  await until(async () => await set().then(() => true, () => false), 'the feature level has risen')
  t.equal(await flagAfterBurial(), true)
})
