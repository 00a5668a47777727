/** The owners of schedules on three replicas in virtual time: their rights, their quota, and changes of leader. */
import t from 'tap'
import type { OwnerRights } from '../../../../src/actors/partition/pending/schedules/dependencies.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { type JobScheduleTiming, timingOf } from '../../../../src/client/schedule-timing.ts'
import { QuotaBuckets } from '../../../../src/security/quota-buckets.ts'
import { setUp } from '../jobs/kit.ts'

const shop = { principal: 'User:shop', host: '127.0.0.1', listener: 'default', clientId: '', isStoredUser: true }
const job = { priority: 0, ttrMs: 1000, delayMs: 0, body: Buffer.alloc(1) }

function set (
  name: string,
  { bytes = 1, children = 0, ...timing }: JobScheduleTiming & { bytes?: number, children?: number }
) {
  const descendants = Array.from({ length: children }, (_, i) => ({ ...job, tube: `child-${i}`, parent: children }))
  return {
    kind: 'set-schedule',
    name,
    timing: timingOf({ overlap: 'allow', ...timing }, 'jobs'),
    template: {
      ...job,
      key: null,
      headers: [],
      jobKey: '',
      keepMs: 0,
      tube: name,
      value: Buffer.alloc(bytes),
      descendants
    },
    sender: shop
  }
}
const trigger = (name: string) => ({ kind: 'control-schedule', name, tube: '', action: 'trigger', sender: shop })

async function open () {
  const state = { isCurrent: true, deniedTube: '', rate: 1e9 }
  const buckets = new QuotaBuckets()
  const ownerRights: OwnerRights = {
    canDecide: () => state.isCurrent,
    isDeleted: () => false,
    mayWrite: (_, tube) => state.isCurrent && tube !== state.deniedTube,
    audit: () => {},
    charge: ({ principal: key }, bytes): number =>
      buckets.charge(
        { name: 'producer_byte_rate', value: state.rate, key, fallbackKey: key },
        bytes,
        jobs.cluster.scheduler.clock.monotonicMs()
      )
  }
  const jobs = await setUp({ ownerRights })
  const list = async (): Promise<any[]> => (await jobs.call({ kind: 'list-schedules', after: '', tube: '' })).schedules
  const runs = async (tube: string): Promise<number> =>
    (await jobs.call({ kind: 'find-job', id: 0, tube, state: 'ready', limit: 100, withBody: false })).jobs.length
  return { jobs, state, list, runs }
}

t.test('a flow is suspended without the right on any of its tubes, under every leader, and resumes', async t => {
  for (const deniedTube of ['close', 'child-0', 'child-11']) {
    const { jobs, state, list, runs } = await open()
    state.deniedTube = deniedTube
    await jobs.call(set('close', { every: '1s', children: 12 }))
    await jobs.failOver()
    await jobs.restart()
    await jobs.cluster.run(3000)
    t.match(await list(), [{ owner: 'User:shop', suspension: /lacks Write/, lastRun: -1 }], deniedTube)
    t.match(await jobs.call(trigger('close')), { errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: /suspended/ })
    const place = deniedTube === 'close' ? /on the tube$/ : /on a tube of its flow$/
    t.match(jobs.cluster.scheduleWarnings.at(-1), place)
    t.ok(jobs.cluster.scheduleWarnings.length <= 3, 'each leader logs it once')
    state.deniedTube = ''
    await jobs.cluster.run(1500)
    t.has(await list(), [{ suspension: '', droppedTicks: 0 }])
    t.ok(await runs('child-11') >= 4, 'the ticks within the window run')
    await jobs.done()
  }
})

t.test('a leader that does not know the ACLs neither runs nor drops the tick of an owner', async t => {
  const { jobs, state, list, runs } = await open()
  state.isCurrent = false
  await jobs.call(set('owned', { every: '1s' }))
  await jobs.call({ ...set('unowned', { every: '1s' }), sender: undefined })
  await jobs.cluster.run(3000)
  t.has(await list(), [{ suspension: '', lastRun: -1 }, { owner: '' }])
  t.ok(await runs('unowned') >= 2)
  t.equal((await jobs.call(trigger('owned'))).errorCode, ErrorCode.NOT_LEADER_OR_FOLLOWER)
  state.isCurrent = true
  await jobs.cluster.run(1500)
  t.ok(await runs('owned') >= 4)
  t.has(await list(), [{ name: 'owned', droppedTicks: 0 }, { name: 'unowned', droppedTicks: 0 }])
  await jobs.done()
})

t.test('the schedules of an owner share its quota in turns, even if they wait for longer than their window', async t => {
  const { jobs, state, runs } = await open()
  state.rate = 1000
  for (const name of 'abc') await jobs.call(set(name, { every: '1s', window: '2s', missed: 'skip', bytes: 2000 }))
  await jobs.cluster.run(22_500)
  t.same([await runs('a'), await runs('b'), await runs('c')], [3, 3, 3])
  t.equal((await jobs.call(trigger('a'))).errorCode, ErrorCode.THROTTLING_QUOTA_EXCEEDED)
  await jobs.call({ ...set('free', { every: '3650d' }), sender: undefined })
  t.equal((await jobs.call(trigger('free'))).errorCode, ErrorCode.THROTTLING_QUOTA_EXCEEDED, 'the sender pays too')
  state.rate = 1e9
  await jobs.cluster.run(2000)
  t.ok(await runs('c') >= 5, 'a raised quota ends the wait')
  await jobs.done()
})
