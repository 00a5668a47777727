/** How much the two ends of questions between brokers remember, without a network. */
import t from 'tap'
import { foreignJobKinds } from '../../../src/actors/jobs/foreign-kinds.ts'
import type { ActorId, MemberId, RaftGroupKey, ThreadIndex } from '../../../src/base/domain/ids.ts'
import { seededChance } from '../../../src/base/prng.ts'
import { ForeignQuestions, foreignQuestionsMax, livesMax } from '../../../src/net/peers/foreign-questions.ts'
import { OpenQuestions, openQuestionsMax } from '../../../src/net/peers/open-questions.ts'
import { type ForeignMessage, waitMsMax } from '../../../src/net/peers/partition-frames.ts'
import type { AskPartition, PartitionAnswered } from '../../../src/replica/link-messages.ts'
import type { Message, Reply } from '../../../src/runtime/actor.ts'
import { ActorKit } from '../../runtime/kit.ts'

const asker = 5 as ActorId
const partition = 20 as ActorId
const member = 2 as MemberId
const endClaim = { kind: 'end-claim', token: 1 }
const extend = { kind: 'extend-job', id: 1, token: 1 }

t.test('an asker has so many questions open, and each for so long', async t => {
  const questions = new OpenQuestions({
    thread: 0 as ThreadIndex,
    chance: seededChance(1),
    kinds: foreignJobKinds,
    send: () => true
  })
  const kit = new ActorKit<AskPartition | PartitionAnswered>({
    receive: (message, out, now) =>
      message.kind === 'ask-partition' ? questions.ask(message, out, now) : questions.expire(now, out)
  })
  const ask = (correlation: number, waitMs: number): unknown[] =>
    kit.feed({
      kind: 'ask-partition',
      replyTo: asker,
      correlation,
      to: member,
      group: 'x' as RaftGroupKey,
      question: extend,
      waitMs
    }).toldTo(asker)
  for (let i = 1; i <= openQuestionsMax; i++) t.notOk(ask(i, i === 1 ? 5 : Infinity).length > 0 && t.fail('refused'))
  t.same(ask(openQuestionsMax + 1, 5), [{
    kind: 'undeliverable',
    correlation: openQuestionsMax + 1,
    reason: 'mailbox-full'
  }])
  kit.now += 5
  const sweep = { kind: 'partition-answered' } as PartitionAnswered
  t.same(kit.feed(sweep).toldTo(asker), [{ kind: 'undeliverable', correlation: 1, reason: 'expired' }])
  t.same(ask(1, 5), [])
  kit.now += waitMsMax
  t.equal(kit.feed(sweep).told.length, openQuestionsMax)
  t.equal(questions.count, 0)
})

t.test('a broker remembers so many askers, those that spoke last, and so many questions', async t => {
  const answers: MemberId[] = []
  const foreign = new ForeignQuestions({
    kinds: foreignJobKinds,
    answer: to => answers.push(to) > 0,
    refused: () => {}
  })
  const kit = new ActorKit<ForeignMessage & Message>({
    receive: (message, out) => {
      if ('life' in message) foreign.take(member, partition, message, out)
      else foreign.answered(message as Message as Reply)
    }
  })
  const hear = (life: number, number: number, message: Message = endClaim, waitMs?: number): number => {
    const out = kit.feed({ kind: '', life, number, thread: 0, waitMs, message })
    return out.told.length + out.asked.length
  }
  t.same([hear(1, 5), hear(1, 5), hear(1, 4), hear(1, 6)], [1, 0, 0, 1])
  for (let life = 2; life <= livesMax; life++) hear(life, 1)
  t.same([hear(1, 6), hear(2, 1), hear(1, 7)], [0, 0, 1])
  hear(livesMax + 1, 1)
  t.same([hear(1, 7), hear(2, 1)], [0, 1], 'the one that has been silent the longest is forgotten')

  for (let i = 0; i < foreignQuestionsMax; i++) hear(1, 100 + i, extend, 10)
  t.equal(answers.length, 0)
  t.equal(hear(1, 1e6, extend, 10), 0)
  t.equal(answers.length, 1)
  kit.feed({ kind: 'job-done', correlation: 1, errorCode: 0, isDone: true } as Message as ForeignMessage & Message)
  t.equal(answers.length, 2)
  t.equal(hear(1, 1e6 + 1, extend, 10), 1)
})
