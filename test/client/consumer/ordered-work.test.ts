/** Tests ordering, concurrency and commits without brokers, using handlers with random durations and failures. */
import t from 'tap'
import { AssignmentOffsets } from '../../../src/client/consumer/assignment-offsets.ts'
import { EventLoopTurns } from '../../../src/client/consumer/event-loop-turns.ts'
import { FinishedOffsets } from '../../../src/client/consumer/finished-offsets.ts'
import type { GroupMember } from '../../../src/client/consumer/group-member.ts'
import type { Generation } from '../../../src/client/consumer/membership/generation.ts'
import type { MessageFeed } from '../../../src/client/reader/message-feed.ts'
import type { ConsumedMessage, NextOffset } from '../../../src/client/consumer/consumed-message.ts'
import { OrderedWork } from '../../../src/client/consumer/ordered-work.ts'
import { PartitionControl } from '../../../src/client/consumer/partition-control.ts'
import { WaitingRetries } from '../../../src/client/consumer/waiting-retries.ts'
import fc from '../../support/properties.ts'

const turns = async (count: number): Promise<void> => {
  for (let i = 0; i < count; i++) await new Promise(resolve => setImmediate(resolve))
}

const plan = fc.record({
  concurrency: fc.integer({ min: 1, max: 5 }),
  orderBy: fc.constantFrom('partition' as const, 'key' as const),
  messages: fc.array(
    fc.record({ partition: fc.nat(2), key: fc.option(fc.constantFrom('a', 'b', 'c')), turns: fc.nat(4) }),
    { minLength: 1, maxLength: 60 }
  ),
  batch: fc.integer({ min: 1, max: 20 }),
  leaveAfter: fc.option(fc.nat(60))
})

t.test('whatever the messages take', async t => {
  await fc.assert(
    fc.asyncProperty(plan, async ({ concurrency, orderBy, messages: planned, batch, leaveAfter }) => {
      const over = new AbortController()
      const commits: NextOffset[][] = []
      const done = new Set<ConsumedMessage>()
      const messages = planned.map(({ partition, key }, i): ConsumedMessage => ({
        topic: 'numbers',
        partition,
        key: key === null ? null : Buffer.from(key),
        value: null,
        timestamp: 0,
        headers: {},
        offset: 10 + planned.slice(0, i).filter(other => other.partition === partition).length * 2
      }))
      const member = {
        commit: async (_generation: Generation, offsets: readonly NextOffset[]) => {
          commits.push([...offsets])
          for (const { partition, offset } of offsets) {
            if (
              messages.some(message => message.partition === partition && message.offset < offset && !done.has(message))
            ) throw new Error(`offset ${offset} was committed too early`)
          }
          await turns(1)
        }
      } as unknown as GroupMember
      const paused = new Set<number>()
      const feed = {
        pause: ({ partition }: ConsumedMessage) => paused.add(partition),
        resume: ({ partition }: ConsumedMessage) => paused.delete(partition),
        fail: (error: unknown) => {
          throw error
        }
      } as unknown as MessageFeed
      const inFlight = new Map<string, number>()
      const begun = new Map<string, number>()
      const never = new AbortController().signal
      const generation = { lost: never } as Generation
      const signals = { stop: never, expired: never }
      const offsets = new AssignmentOffsets(member, generation, { commits: true, onError: () => {} }, signals)
      const reading = {
        generation,
        member,
        feed,
        offsets,
        cutoff: never,
        turns: new EventLoopTurns(),
        ending: over.signal,
        over: over.signal,
        refuse: () => {},
        expired: never,
        waiting: new WaitingRetries(),
        isPaused: () => false,
        wasPaused: () => false
      }
      const work = new OrderedWork(
        reading,
        {
          concurrency,
          orderBy,
          messagesMax: 1000,
          retries: 0,
          onError: () => {},
          control: new PartitionControl()
        },
        async message => {
          const name = orderBy === 'partition'
            ? String(message.partition)
            : `${message.partition} ${String(message.key ?? message.offset)}`
          if (inFlight.has(name)) {
            throw new Error('two that belong together are under way')
          }
          if (message.offset < (begun.get(name) ?? 0)) throw new Error('the order is wrong')
          inFlight.set(name, message.offset)
          begun.set(name, message.offset)
          if (inFlight.size > concurrency) throw new Error('too many are under way')
          await turns(planned[messages.indexOf(message)]!.turns)
          inFlight.delete(name)
          done.add(message)
          if (done.size === leaveAfter) over.abort()
        }
      )
      for (let at = 0; at < messages.length; at += batch) {
        const taken = messages.slice(at, at + batch)
        await work.process({
          messages: taken,
          next: [
            ...new Map(
              taken.map(({ topic, partition, offset }) => [partition, { topic, partition, offset: offset + 2 }])
            ).values()
          ]
        })
      }
      if (leaveAfter === null || leaveAfter === 0 || leaveAfter > messages.length) {
        while (done.size < messages.length) await turns(1)
      }
      over.abort()
      await work.finish()
      t.equal(inFlight.size, 0)
      const last = new Map(commits.flat().map(next => [next.partition, next]))
      const finished = new FinishedOffsets(last.values())
      for (const partition of new Set(messages.map(({ partition }) => partition))) {
        const own = messages.filter(message => message.partition === partition)
        const first = own.find(message => !done.has(message))
        const expected = !own.some(message => done.has(message)) ? undefined : first?.offset ?? own.at(-1)!.offset + 2
        t.equal(last.get(partition)?.offset, expected, 'all that is done up to the first that is not')
        const behind = own.filter(({ offset }) => offset >= (expected ?? 0))
        t.same(
          behind.map(message => finished.has(message)),
          behind.map(message => done.has(message)),
          'and exactly what is done behind it'
        )
      }
    }),
    { numRuns: 200 }
  )
})
