import t from 'tap'
import { RingMQError } from '../../../src/client/errors/error.ts'
import { SerialAccumulator, Accumulators } from '../../../src/client/producer/accumulator.ts'

const turn = async (): Promise<void> => await new Promise(resolve => setImmediate(resolve))

t.test('what comes in one turn travels together, and what comes meanwhile in the next batch', async t => {
  const sent: Array<{ batch: number[], respond: (text: string) => void }> = []
  const accumulator = new SerialAccumulator<number[], string>(
    () => [],
    async batch => await new Promise(resolve => sent.push({ batch: [...batch], respond: resolve }))
  )
  const call = async (number: number): Promise<string> => {
    const { batch, response } = accumulator.filling
    const index = batch.push(number) - 1
    return `${await response}${index}`
  }
  t.ok(accumulator.isIdle)
  const first = [call(1), call(2)]
  t.equal(sent.length, 0)
  await turn()
  const second = [call(3)]
  await turn()
  second.push(call(4))
  t.same(sent.map(({ batch }) => batch), [[1, 2]])
  sent[0]!.respond('a')
  t.same(await Promise.all(first), ['a0', 'a1'])
  await turn()
  t.same(sent.map(({ batch }) => batch), [[1, 2], [3, 4]])
  sent[1]!.respond('b')
  t.same(await Promise.all(second), ['b0', 'b1'])
  await turn()
  t.ok(accumulator.isIdle)
})

t.test('full batches leave one after the other, and a failure is of one batch', async t => {
  const sent: number[] = []
  const accumulator = new SerialAccumulator<{ name: number }, number>(() => ({ name: 0 }), async ({ name }) => {
    sent.push(name)
    if (name === 2) throw new Error('two')
    return name
  })
  const queue = [accumulator.filling, accumulator.next(), accumulator.next()]
  for (const [i, { batch }] of queue.entries()) batch.name = i + 1
  t.equal(accumulator.filling, queue[2], 'the last one fills')
  t.match(await Promise.allSettled(queue.map(({ response }) => response)), [
    { value: 1 },
    { reason: { message: 'two' } },
    { value: 3 }
  ])
  t.same(sent, [1, 2, 3])
})

t.test('of too many lanes those without work are dropped, and somebody is told', async t => {
  let dropped = 0
  const accumulators = new Accumulators<number[], number>(() => {
    dropped++
  })
  const open = (): SerialAccumulator<number[], number> =>
    new SerialAccumulator<number[], number>(() => [], async () => await new Promise(() => {}))
  const busy = accumulators.add('busy', 3, open())
  t.ok(busy.filling)
  for (let i = 0; i < 9999; i++) accumulators.add(`t${i >> 3}`, i & 7, open())
  t.equal(dropped, 0)
  t.ok(accumulators.get('t0', 0))
  const added = accumulators.add('t0', 1, open())
  t.equal(dropped, 1)
  t.equal(accumulators.get('t0', 0), undefined)
  t.equal(accumulators.get('t0', 1), added)
  t.equal(accumulators.get('busy', 3), busy)
})

t.test('in an outage a batch has only the rest of its timeout, and is not sent after it', async t => {
  const failure = new RingMQError('TIMEOUT', 'no response', { canRetry: true })
  const first = Promise.withResolvers<void>()
  const sent: Array<[string, unknown]> = []
  const accumulator = new SerialAccumulator<string[], void>(() => [], async (batch, outage) => {
    sent.push([batch.join(), outage?.failure])
    if (sent.length === 1) await first.promise
  }, 500)
  const add = (name: string): Promise<unknown> => {
    accumulator.filling.batch.push(name)
    return accumulator.filling.response.catch((error: unknown) => error)
  }
  const calls = [add('in flight')]
  await new Promise(setImmediate)
  calls.push(add('expired'))
  await new Promise(resolve => setTimeout(resolve, 500))
  calls.push(add('fresh'))
  first.reject(failure)
  t.same(await Promise.all(calls), [failure, failure, undefined])
  t.same(sent, [['in flight', undefined], ['fresh', failure]])
})
