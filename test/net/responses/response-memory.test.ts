/** Who gets a thread's memory for responses, and who loses it. */
import t from 'tap'
import { connectionsMin, memoryShortageOf } from '../../../src/net/client-policy.ts'
import { connectionBytes } from '../../../src/net/client-socket.ts'
import { ownBytes, progressBytes, provenBytes, ResponseAccount } from '../../../src/net/responses/response-account.ts'
import { responseLimits, ResponseMemory } from '../../../src/net/responses/response-memory.ts'
import { MemoryKit } from '../../runtime/memory-kit.ts'

const mib = 2 ** 20

function fullBroker () {
  const kit = new MemoryKit()
  kit.measure(448 * mib)
  const timers: Array<() => void> = []
  const memory = new ResponseMemory(kit.memory, (_delayMs, callback) => timers.push(callback))
  const connect = (sentBytes = 0) => {
    const events: string[] = []
    const owner = {
      channel: { isTls: false },
      sentBytes,
      hurry: () => events.push('hurry'),
      destroy: (reason: string) => events.push(reason)
    }
    return { owner, events, account: new ResponseAccount(memory, owner) }
  }
  const check = (): void => timers.splice(0).forEach(timer => timer())
  return { kit, memory, connect, check }
}

t.test('a flood stops neither a proven reader nor small lookups', async t => {
  const { memory, connect } = fullBroker()
  connect().account.addUnsent(memory.allowedBytes)
  t.notOk(connect().account.admits(memory.large))
  t.ok(connect(provenBytes + 1).account.admits(memory.large))
  t.ok(connect().account.admits(memory.kind('offsetFetch')))
})

t.test('the buffers of sockets grow within a bound, and count until their connection closes', async t => {
  const { kit, memory, connect } = fullBroker()
  const [first, second] = [connect().account, connect().account]
  t.ok(first.growBuffers(memory.grownBytesMax))
  t.equal(kit.memory.uses().get('connections'), 2 * connectionBytes(false) + memory.grownBytesMax)
  t.notOk(second.growBuffers(1))
  first.close()
  t.notOk(first.growBuffers(1), 'a closed connection would never give it back')
  t.ok(second.growBuffers(memory.grownBytesMax))
})

t.test('the oldest and the newest take turns, and a closed connection loses its place', async t => {
  const { memory, connect, check } = fullBroker()
  const flood = connect().account.addUnsent(memory.allowedBytes)
  const served: number[] = []
  const accounts = Array.from({ length: 5 }, () => connect().account)
  accounts.forEach((account, i) => account.admitsNext(memory.large, { resume: () => served.push(i) }))
  accounts[1]!.close()
  flood.release()
  check()
  t.same(served, [0, 4, 2, 3])
})

t.test('a lookup of unknown size goes alone, but not for longer than a check', async t => {
  const { memory, connect, check } = fullBroker()
  const kind = memory.kind('listGroups')
  kind.open.add({})
  t.notOk(connect().account.admits(kind))
  check()
  t.ok(connect().account.admits(kind))
})

t.test('a large lookup is followed by a pause, although its client reads at once', async t => {
  const { memory, connect, check } = fullBroker()
  const [kind, { account }] = [memory.kind('jobFind'), connect()]
  kind.open.add({})
  account.responded(kind, 8 * mib)
  kind.open.clear()
  t.notOk(account.admits(kind))
  check()
  t.ok(account.admits(kind))
})

t.test('a trickle loses its connection, a slow reader stays, and a long poll ends', async t => {
  const { memory, connect, check } = fullBroker()
  const [trickle, slow, poll] = [connect(), connect(), connect()]
  for (const { account } of [trickle, slow]) account.addUnsent(memory.allowedBytes)
  poll.account.add(mib)
  for (let i = 0; i < responseLimits.stallChecks; i++) {
    trickle.owner.sentBytes += 1000
    slow.owner.sentBytes += progressBytes / 2
    check()
  }
  t.match(trickle.events, [/does not read its responses.*raise the memory limit/])
  t.same(slow.events, [])
  t.same(poll.events, ['hurry'])
  for (const { account } of [trickle, slow, poll]) account.close()
  t.equal(memory.bytes, 0)
  t.equal(memory.socketBytes, 0)
})

t.test('a stalled client stays while memory is ample', async t => {
  const { connect, check } = fullBroker()
  const { account, events } = connect()
  account.addUnsent(mib)
  for (let i = 0; i <= responseLimits.patientChecks; i++) check()
  t.same(events, [])
})

t.test('of long polls that end at once, only those that fit get their responses', async t => {
  const { memory, connect } = fullBroker()
  const clients = [connect(), connect()]
  for (const { account } of clients) {
    account.add(40 * mib)
    account.responded(memory.kind('jobReserve'), 40 * mib)
  }
  t.match(clients.map(({ events }) => events), [[], [/does not fit/]])
})

t.test('sessions share a limit, which small ones escape', async t => {
  const { memory, connect } = fullBroker()
  const [first, second] = [connect().account, connect().account]
  t.ok(first.keep('fetch', memory.allowedBytes))
  t.notOk(second.keep('share', ownBytes + 1))
  t.ok(second.keep('share', ownBytes))
  first.close()
  t.equal(memory.keptBytes, ownBytes)
})

t.test('workers can connect to a full broker, until connections would outgrow its memory', async t => {
  const { kit } = fullBroker()
  const countMax = Math.ceil(kit.memory.leftBytes / connectionBytes(false))
  t.equal(memoryShortageOf(countMax - 1, kit.memory), undefined)
  t.match(memoryShortageOf(countMax, kit.memory), /raise its memory limit of 512/)
  kit.measure(512 * mib)
  t.equal(memoryShortageOf(connectionsMin - 1, kit.memory), undefined)
})

t.test('a large lookup that a slow thread holds up keeps further ones from piling up behind it', async t => {
  const { memory, connect, check } = fullBroker()
  const [kind, { account }] = [memory.kind('peek'), connect()]
  kind.recentBytes = 4 * mib
  kind.open.add({})
  for (let i = 1; i < responseLimits.patientChecks; i++) check()
  t.notOk(account.admits(kind))
  check()
  t.ok(account.admits(kind), 'until it is forgotten')
})

t.test('under overload, a lookup of less than a MiB is followed by a pause too', async t => {
  const { kit, memory, connect } = fullBroker()
  const kind = memory.kind('offsetFetch')
  kind.open.add({})
  for (const isOverloaded of [false, true]) {
    kit.board.publish('recovering', Number(isOverloaded))
    connect().account.responded(kind, mib / 2)
    t.equal(kind.isPaused, isOverloaded)
  }
})
