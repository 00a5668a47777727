/** An OpenTelemetry SDK for this process, as its documentation sets one up. The spans stay in memory. */
import {
  type Attributes,
  context,
  type ContextManager,
  type Link,
  propagation,
  type SpanContext,
  type SpanKind,
  type SpanStatus,
  type TextMapPropagator,
  trace,
  type TracerProvider
} from '@opentelemetry/api'
import { until } from '../../support/until.ts'

export interface EndedSpan {
  readonly name: string
  readonly kind: SpanKind
  readonly parentSpanContext?: SpanContext
  readonly attributes: Attributes
  readonly links: readonly Link[]
  readonly status: SpanStatus
  spanContext(): SpanContext
}

/** The parts of the OpenTelemetry SDK that the tests use, in the API's types, so type checks do not need the SDK. */
interface Sdk {
  readonly AsyncLocalStorageContextManager: new() => ContextManager
  readonly CompositePropagator: new(options: { propagators: TextMapPropagator[] }) => TextMapPropagator
  readonly W3CTraceContextPropagator: new() => TextMapPropagator
  readonly W3CBaggagePropagator: new() => TextMapPropagator
  readonly InMemorySpanExporter: new() => { getFinishedSpans(): EndedSpan[], reset(): void }
  readonly SimpleSpanProcessor: new(options: object) => object
  readonly TracerProvider: new(options: { spanProcessors: object[] }) => TracerProvider
}

const packages = ['context-async-hooks', 'core', 'sdk-trace']

export class Spans {
  readonly #exporter: InstanceType<Sdk['InMemorySpanExporter']>

  constructor (exporter: InstanceType<Sdk['InMemorySpanExporter']>) {
    this.#exporter = exporter
  }

  /** Those that have ended, the first one first. */
  get all (): readonly EndedSpan[] {
    return this.#exporter.getFinishedSpans()
  }

  /** Waits until so many spans of this name have ended. */
  async named (name: string, count = 1): Promise<EndedSpan[]> {
    const found = (): EndedSpan[] => this.all.filter(span => span.name === name)
    await until(() => found().length >= count, `${count} × ${name}`)
    return found()
  }

  reset (): void {
    this.#exporter.reset()
  }
}

/** From now on this process has an SDK. */
export async function startSdk (): Promise<Spans> {
  const sdk = Object.assign(
    {},
    ...await Promise.all(packages.map(async name => await import(`@opentelemetry/${name}`)))
  ) as Sdk
  const exporter = new sdk.InMemorySpanExporter()
  context.setGlobalContextManager(new sdk.AsyncLocalStorageContextManager().enable())
  propagation.setGlobalPropagator(
    new sdk.CompositePropagator({ propagators: [new sdk.W3CTraceContextPropagator(), new sdk.W3CBaggagePropagator()] })
  )
  trace.setGlobalTracerProvider(new sdk.TracerProvider({ spanProcessors: [new sdk.SimpleSpanProcessor({ exporter })] }))
  return new Spans(exporter)
}
