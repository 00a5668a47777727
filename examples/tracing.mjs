// Follows an order through two topics with OpenTelemetry. Needs a broker on 127.0.0.1:9092, and the packages below:
// `node tracing.mjs`
import { context, propagation, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { W3CTraceContextPropagator } from '@opentelemetry/core'
import { InMemorySpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'
import { RingMQ } from 'ringmq'

// An SDK that keeps the spans here. A program that sends them to a server has `new NodeSDK().start()` from
// @opentelemetry/sdk-node instead.
const exporter = new InMemorySpanExporter()
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
propagation.setGlobalPropagator(new W3CTraceContextPropagator())
trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [new SimpleSpanProcessor({ exporter })] }))

const client = new RingMQ({ brokers: [process.env.RINGMQ_BROKER ?? '127.0.0.1:9092'] })
const producer = client.producer()
await trace.getTracer('shop').startActiveSpan('checkout', async span => {
  await producer.send({ topic: 'purchases', key: 'anna', value: 'a lamp' })
  span.end()
})

const done = new AbortController()
await client.consumer({ group: 'packers', topics: ['purchases'] }).forEach(async ({ key, value }) => {
  await producer.send({ topic: 'parcels', key, value })
  done.abort()
}, { signal: done.signal })
await client.close()

const print = (parent, indent = '') => {
  for (
    const span of exporter.getFinishedSpans().filter(({ parentSpanContext }) => parentSpanContext?.spanId === parent)
  ) {
    console.log(indent + span.name)
    print(span.spanContext().spanId, `${indent}  `)
  }
}
print(undefined)
