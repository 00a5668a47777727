/** How long requests wait at a share state, how many may, and how they end. */
import t from 'tap'
import { remoteKinds } from '../../../../src/broker/reactor/remote-kinds.ts'
import type { ActorId } from '../../../../src/base/ids.ts'
import { ErrorCode } from '../../../../src/protocol/domain/error-code.ts'
import { batchOf, Leader, lowerLimits } from './kit.ts'

const { NONE, REQUEST_TIMED_OUT, NOT_LEADER_OR_FOLLOWER, INVALID_RECORD_STATE, GROUP_ID_NOT_FOUND } = ErrorCode
const codesOf = (replies: ReadonlyArray<Record<string, any>>): unknown[] => replies.map(({ errorCode }) => errorCode)
const askAll = (leader: Leader) => [
  leader.acknowledge('A', 'accept', [0]),
  leader.skip(0),
  leader.acquire('A'),
  leader.subscribe('A')
]
const unopened = (): Leader => Object.assign(new Leader('key'), { coordinator: 'slow' }).append('a')

t.test('each request waits four seconds for the open, and a fetch then ends without an error', async t => {
  const kinds: Array<[(leader: Leader) => Record<string, any>, number]> = [
    [leader => leader.acknowledge('A', 'accept', [0]), REQUEST_TIMED_OUT],
    [leader => leader.skip(0), REQUEST_TIMED_OUT],
    [leader => leader.acquire('A'), NONE]
  ]
  for (const [ask, errorCode] of kinds) {
    const leader = unopened()
    const reply = ask(leader)
    leader.pass(3999)
    t.same([reply, leader.groups.isBusy, leader.describe().waitReason], [{}, true, 'coordinator'])
    leader.pass(1)
    t.same([reply.errorCode, leader.groups.isBusy, leader.groups.awaitsAcknowledgements], [errorCode, false, false])
  }
})

t.test('a state holds a bounded number of requests, and rejects them when its leader is deposed', async t => {
  lowerLimits(t, { requestsMax: 4 })
  const leader = unopened()
  const waiting = askAll(leader)
  t.same(codesOf(askAll(leader)), [REQUEST_TIMED_OUT, REQUEST_TIMED_OUT, NONE, NONE])
  t.same([waiting, leader.groups.awaitsAcknowledgements], [[{}, {}, {}, {}], true])
  leader.replica.role = 'follower'
  leader.changeLeader()
  t.same(codesOf([...waiting, ...askAll(leader)]), Array(8).fill(NOT_LEADER_OR_FOLLOWER))
})

t.test('a leader opens no state before it is established, and uses none that it got after that ended', async t => {
  const leader = unopened()
  leader.replica.established = false
  const reply = leader.acquire('A')
  t.same(leader.requests, [])
  leader.replica.established = true
  leader.pass(0)
  Object.assign(leader, { coordinator: 'up' }).replica.established = false
  leader.pass(0)
  leader.replica.established = true
  leader.pass(0)
  t.same([reply.ranges, leader.stateEpoch], [[0, 0, 1], 2])
})

t.test('a group without members opens only for a skip or a late acknowledgement', async t => {
  const leader = Object.assign(new Leader('key'), { isGroupEmpty: true }).append('aa')
  t.same([leader.acknowledge('A', 'accept', []).errorCode, leader.take('A'), leader.saves], [NONE, [], []])
  const skip = leader.skip(0)
  leader.pass(1000)
  t.hasStrict(skip, { errorCode: NONE, refusal: null })
  const unknown = Object.assign(new Leader('key'), { isGroupUnknown: true }).append('a')
  t.same(codesOf([unknown.skip(0), unknown.acknowledge('A', 'accept', [0])]), [
    GROUP_ID_NOT_FOUND,
    INVALID_RECORD_STATE
  ])
})

t.test('a closing session ends its own waiting fetches only', async t => {
  const leader = unopened()
  const replies = [leader.acquire('A'), leader.acquire('B')]
  leader.acknowledge('A', 'accept', [], true)
  leader.coordinator = 'up'
  leader.pass(0)
  t.same(replies.map(({ ranges }) => ranges), [[], [0, 0, 1]])
})

t.test('only the sender cancels a watch, and one that is forgotten ends after a minute', async t => {
  const leader = new Leader('none')
  const subscriptions = ['A', 'B', 'C'].map(memberId => leader.subscribe(memberId))
  leader.unsubscribe(subscriptions[1]!)
  leader.unsubscribe(subscriptions[0]!)
  leader.unsubscribe(subscriptions[2]!, 9 as ActorId)
  leader.pass(59_999)
  t.same([subscriptions, leader.groups.isBusy], [[{}, {}, {}], false])
  leader.pass(1)
  t.same(subscriptions.map(({ count }) => count), [undefined, undefined, 0])
})

t.test('an empty response waits for the first save of a group, and for no later one', async t => {
  lowerLimits(t, { saveBytesPerSecond: 100 })
  const leader = new Leader('none', { start: 'latest' })
  leader.replica.confirmedRound = 0
  const first = leader.acquire('A')
  Object.assign(leader, { coordinator: 'slow' }).replica.confirmedRound = 1
  leader.pass(0)
  t.same(first, {})
  leader.coordinator = 'up'
  leader.pass(0)
  t.same([first.ranges, leader.append('a').acquire('A'), leader.take('B')], [[], {}, []])
})

t.test('fetches end empty while too many bytes wait for a save', async t => {
  lowerLimits(t, { unsavedBytesMax: 2 * batchOf('a').length })
  const leader = new Leader('none').append(...'abcd')
  leader.take('A', 1)
  leader.coordinator = 'slow'
  t.same([1, 2, 3].map(() => leader.acquire('A', 1).ranges), [undefined, undefined, []])
})

t.test('a record whose save takes half of its lock is given back', async t => {
  const leader = new Leader('none', { lockMs: 1000 }).append('ab')
  leader.take('A', 1)
  leader.coordinator = 'slow'
  const reply = leader.acquire('B')
  leader.pass(499)
  t.same(reply, {})
  leader.pass(1)
  t.same(reply.ranges, [])
})

t.test('while a read fails, a fetch is woken only for cached records', async t => {
  for (const [cacheBytesMax, count] of [[1 << 20, 1], [0, undefined]] as const) {
    lowerLimits(t, { cacheBytesMax })
    const leader = new Leader('none').append(...'abcde')
    t.same([leader.take('A', 2), leader.take('A', 2)], [[0, 1], [2, 3]])
    leader.hasStalePlans = true
    t.same(leader.take('A'), [])
    leader.acknowledge('A', 'giveBack', [0])
    const subscription = leader.subscribe('B')
    t.equal(subscription.count, count)
    leader.pass(10)
    t.equal(subscription.count, 1)
  }
})

t.test("the monitor's messages pass the checks between brokers, unless a field is malformed", async t => {
  const leader = new Leader('key').append('abab')
  leader.take('A', 1)
  leader.reportError('A', 0, 'failed')
  const reply = leader.describe()
  const { isValid } = remoteKinds.get('share-keys-described')!
  const withKey = (fields: object): object => ({ ...reply, keys: [{ ...reply.keys[0], ...fields }] })
  const replies = [reply, withKey({ failingMs: 5 }), withKey({ failingMs: -2 }), withKey({ memberId: 7 })]
  t.same(replies.map(one => isValid(one)), [true, true, false, false])
})

t.test('a fetch yields only if ordered records wait behind those that its member holds', async t => {
  for (const [order, keys, count] of [['key', 'aa', 0], ['key', 'a', undefined], ['none', 'aa', undefined]] as const) {
    const leader = new Leader(order, { backoffMs: 1000 }).append(keys)
    leader.acknowledge('A', 'release', leader.take('A').slice(1))
    const subscription = leader.subscribe('A')
    leader.pass(10)
    t.equal(subscription.count, count)
  }
})

t.test('the monitor does not repeat an open that has failed', async t => {
  const leader = Object.assign(new Leader('key'), { isGroupEmpty: true }).append('a')
  leader.describe(true)
  leader.pass(10_000)
  t.same([leader.requests.length, leader.groups.count], [1, 0])
})
