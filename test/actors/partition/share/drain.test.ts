/** What share states do while their partition drains. */
import t from 'tap'
import { Leader } from './kit.ts'

t.test('a draining leader grants nothing, and waits until the last acknowledgement is saved', async t => {
  const leader = new Leader('key').append('abab')
  t.same(leader.take('one'), [0, 1])
  leader.isDraining = true
  t.equal(leader.acknowledge('one', 'accept', [0]).errorCode, 0)
  t.same([leader.take('two'), leader.groups.awaitsAcknowledgements, leader.describe().waitReason], [[], true, null])
  leader.coordinator = 'absent'
  const last = leader.acknowledge('one', 'accept', [1])
  leader.pass(500)
  t.ok(leader.groups.awaitsAcknowledgements, 'the coordinator moves too')
  leader.coordinator = 'up'
  leader.pass(1000)
  t.same([last.errorCode, leader.groups.awaitsAcknowledgements], [0, false])
})

t.test('a fetch ends if acknowledgements may wait behind it, and the others wake when grants resume', async t => {
  const leader = new Leader('none').append('a')
  leader.take('holder')
  const [holder, idle] = [leader.subscribe('holder'), leader.subscribe('idle')]
  leader.isDraining = true
  leader.append('b').pass(100)
  t.same([holder.count, idle.count], [0, undefined])
  leader.isDraining = false
  leader.pass(0)
  t.equal(idle.count, 1)
})

t.test('inherited locks and back-offs delay no change', async t => {
  const leader = new Leader('key').append('ab')
  leader.take('one', 1)
  leader.changeLeader()
  t.same(leader.take('two'), [1])
  leader.acknowledge('two', 'release', [1])
  t.notOk(leader.groups.awaitsAcknowledgements)
})
