// own process: it installs a tracer
/** The spans of jobs, with OpenTelemetry's own SDK. Every storage's conformance tests cover the stored context. */
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import t from 'tap'
import { JobQueue, MemoryStorage, Task, type JobContext } from '../../src/jobs/index.ts'
import { startSdk } from '../client/tracing/span-kit.ts'
import { newJob } from './kit.ts'

const spans = await startSdk()

t.test("each attempt of each job in a flow continues the producer's trace", async t => {
  await using queue = await new JobQueue().start()
  const seen: unknown[] = []
  const handler = (value: number, { job }: JobContext): void => {
    seen.push([String(job.body), propagation.getActiveBaggage()?.getEntry('user')?.value])
    if (value === 1 && job.attempts === 1) throw new Error('not yet')
  }
  const task = new Task(queue, { topic: 'a', handler, backOff: 0, onError: () => {} })
  task.start()
  const request = trace.getTracer('web').startSpan('request')
  const baggage = propagation.createBaggage({ user: { value: 'anna' } })
  const active = propagation.setBaggage(trace.setSpan(context.active(), request), baggage)
  await context.with(active, () => task.putFlow(2, { children: [task.child(1)] }))
  const [[send], attempts] = [await spans.named('send a'), await spans.named('process a', 3)]
  t.hasStrict(send, { kind: SpanKind.PRODUCER, parentSpanContext: { spanId: request.spanContext().spanId } })
  for (const span of attempts) t.equal(span.parentSpanContext?.spanId, send!.spanContext().spanId)
  t.hasStrict(attempts[0], { status: { code: SpanStatusCode.ERROR }, attributes: { 'messaging.message.id': '1' } })
  t.strictSame(seen, [['1', 'anna'], ['1', 'anna'], ['2', 'anna']])
})

t.test('large baggage is left out, and a job with an unreadable context starts its own trace', async t => {
  const storage = new MemoryStorage()
  await using queue = await new JobQueue({ storage }).start()
  const baggage = propagation.createBaggage({ user: { value: 'x'.repeat(2000) } })
  await context.with(propagation.setBaggage(context.active(), baggage), () => queue.put('b', '1'))
  await storage.put([newJob('b', { body: Buffer.from('2'), trace: '{' })])
  new Task(queue, { topic: 'b', handler: () => {} }).start()
  const [send] = await spans.named('send b')
  const parents = (await spans.named('process b', 2)).map(span => span.parentSpanContext?.spanId)
  t.strictSame(parents, [send!.spanContext().spanId, undefined])
})

t.test('each run of a scheduled flow has one trace of its own', async t => {
  await using queue = await new JobQueue().start()
  const task = new Task<number>(queue, { topic: 'c', handler: () => {} })
  await task.setSchedule('close', 0, { every: '3650d' }, { children: [task.child(1), task.child(2)] })
  for (let run = 0; run < 2; run++) await queue.triggerSchedule('close')
  task.start()
  const traces = Map.groupBy(await spans.named('process c', 6), span => span.spanContext().traceId)
  t.strictSame([...traces.values()].map(({ length }) => length), [3, 3])
})
