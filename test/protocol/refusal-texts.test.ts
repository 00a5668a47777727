/** The words that version 0.7.0 searches for in refusals, and the sentences that its brokers send. */
import t from 'tap'
import { quotaRefusalText } from '../../src/protocol/domain/prefix-quota.ts'
import * as texts from '../../src/protocol/domain/refusal-texts.ts'

const quota = quotaRefusalText({ name: 'a-*', limits: { jobs: 1 } }, 'jobs')
const denial = texts.denialText('Read', 'this Topic')
const unknownDefault = texts.fixedSettingText('a.b') + texts.noSuchSetting

t.test('the last release finds its words in these sentences', async t => {
  t.match(texts.memoryShortageText('1'), 'is short of memory')
  t.match(quota, 'or raise it with "ringmq quota set"')
  t.same(Object.values(texts.controllerRefusals), [
    'no active controller is known at this moment',
    'the controller has moved',
    'the controller is not accepting requests at the moment',
    'the controller is not accepting changes at the moment',
    'too many requests wait for the controller'
  ])
  t.equal(texts.majority, 'a majority of the brokers')
  t.equal(texts.lostMajorityAdvice, "if most brokers' disks are lost, see docs/operations/disasters.md")
  t.equal(texts.loginRequired, 'this listener requires a login')
  t.match(denial, 'allow Read')
  t.notMatch(denial, 'schedule')
  for (const words of Object.values(texts.scheduleTubes)) t.match(words, 'schedule')
  t.match(texts.withDeniedTube(`${denial}:`, 'mails'), /:tube:mails$/)
  for (const text of [texts.unknownTopicSetting('a'), texts.unknownGroupSetting('a')]) t.match(text, /^unknown.* a$/i)
  t.match(unknownDefault, /^a\.b cannot change while.*no such setting$/)
  t.equal(texts.unsuitedTopicText('a', 2, 'why'), 'the defaults do not suit topic a and 2 more: why')
})

t.test("the last release's sentences are recognized", async t => {
  t.ok(texts.isMemoryShortage('broker 1 is short of memory; let workers and consumers catch up'))
  t.ok(texts.isQuotaRefusal('finish or delete some, or raise it with "ringmq quota set"'))
  t.ok(texts.isControllerRefusal('no active controller is known at this moment; a majority of the brokers may be down'))
  t.ok(texts.isLoginRequired('this listener requires a login with SASL'))
  t.ok(texts.lacksRight('denied: an ACL must allow Read on this Topic', 'Read'))
  t.ok(texts.deniesOtherTube('denied: an ACL must allow Write on the tube of the schedule that has this name'))
  t.ok(texts.deniesOtherTube("denied: an ACL must allow Write on each tube of the schedule's flow"))
  t.equal(texts.deniedTubeIn('cancelling job 7 needs Delete on :tube:mails'), 'mails')
  t.ok(texts.isUnknownSetting('Unknown group config name: a.b', 'a.b'))
  t.equal(texts.unknownBrokerSettingIn('a.b cannot change while the broker runs; RingMQ has no such setting'), 'a.b')
  t.same(texts.unsuitedTopicIn('the defaults do not suit topic a: why'), { name: 'a', others: 0 })
})

t.test('other sentences are not', async t => {
  t.notOk(texts.isMemoryShortage(quota))
  t.notOk(texts.isQuotaRefusal(null))
  t.notOk(texts.isControllerRefusal('the controller changed before the request was committed'))
  t.notOk(texts.lacksRight(denial, 'Alter'))
  t.notOk(texts.deniesOtherTube(denial))
  t.equal(texts.deniedTubeIn(denial), undefined)
  t.equal(texts.unknownBrokerSettingIn(texts.fixedSettingText('a.b')), undefined)
})

t.test('the advice for a lost majority is added once', async t => {
  const text = texts.withMajorityAdvice(`${texts.majority} may be down`)
  t.equal(text, `${texts.majority} may be down; ${texts.lostMajorityAdvice}`)
  t.equal(texts.withMajorityAdvice(text), text)
  t.equal(texts.withMajorityAdvice(denial), denial)
})
