/**
 * Uses of methods other than a plain call. They compile with the last release, and must go on compiling, although the
 * comparison of members would find their parameters and results unchanged. Most fail if a method gains an overload.
 */
import type { EntryPoints } from './declarations.ts'

const readers = ['consumer', 'retryingConsumer', 'shareConsumer', 'transactionalConsumer', 'reader', 'table']
const groups = readers.slice(0, 4)
const writers = ['producer', 'orderedProducer', 'delayedProducer']

const typeOf = (method: string): string => `mq.${method[0]!.toUpperCase()}${method.slice(1)}`
const optionsOf = (method: string): string => groups.includes(method) ? 'ofGroup' : 'ofTopic'
const pairsOf = (names: readonly string[]): string[][] =>
  names.flatMap((name, index) => names.slice(index + 1).map(other => [name, other]))

/** @param owner  the name of a variable, whose type is the class */
const standIns = (owner: string, method: string): string[] => [
  `(): Pick<typeof ${owner}, '${method}'> => ({ ${method}: given => ${owner}.${method}(given) })`,
  `(): Pick<typeof ${owner}, '${method}'> => ({ ${method} (...all) { return ${owner}.${method}(...all) } })`,
  `${owner}.${method} = given => ${owner}.${method}(given)`,
  `(...all: Parameters<typeof ${owner}.${method}>): ReturnType<typeof ${owner}.${method}> => ${owner}.${method}(...all)`,
  `(...all: Parameters<typeof ${owner}.${method}>) => ${owner}.${method}.apply(${owner}, all)`,
  `mock.method(${owner}, '${method}').mock.mockImplementation(given => ${owner}.${method}(given))`
]

/** @param options  an expression whose functions convert the values to orders */
function factoryUses (method: string, options: string, key: string): string[] {
  const [type, typed] = [typeOf(method), `${typeOf(method)}<${key}, Order>`]
  return [
    ...standIns('client', method),
    `is<${type}<unknown, unknown>>()(null! as ReturnType<mq.RingMQ['${method}']>)`,
    `is<${type}Options<unknown, unknown>>()(mock.method(client, '${method}').mock.calls[0]!.arguments[0]!)`,
    `is<${typed}>()(null! as ReturnType<typeof client.${method}<${key}, Order>>)`,
    `is<${typed}>()(client.${method}.bind(client)(${options}))`,
    `is<${typed}[]>()([${options}].map(client.${method}.bind(client)))`,
    `is<${typed}>()(traced(client.${method}.bind(client))(${options}))`,
    `client.${method}.call(client, anything)`,
    `class extends mq.RingMQ { override ${method}<K = ${key}, V = ${key}> (options?: ${type}Options<K, V>) ` +
    `{ return super.${method}(options!) } }`
  ]
}

/** A stand-in for a consumer calls the handler with a context that has only the released members. */
const handlerUses = (type: string, method: string, context: string): string[] => [
  `(): Pick<mq.${type}, '${method}'> => ({ ${method}: async work => { await work(anything, { signal, abandoned: signal }) } })`,
  `(context: mq.${context}): Pick<mq.${type}, '${method}'> => ({ ${method}: async work => { await work(anything, context) } })`,
  `(real: mq.${type}): Pick<mq.${type}, '${method}'> => ({ ${method}: (work, options) => ` +
  `real.${method}((message, { signal, abandoned }) => work(message, { signal, abandoned }), options) })`,
  `(real: mq.${type}): Pick<mq.${type}, '${method}'> => ({ ${method}: (...all) => real.${method}(...all) })`,
  `(work: Parameters<mq.${type}['${method}']>[0]) => work(anything, { signal, abandoned: signal })`,
  `(real: mq.${type}) => mock.method(real, '${method}').mock.mockImplementation(async work => ` +
  '{ await work(anything, { signal, abandoned: signal }) })',
  `(real: mq.${type}) => traced(real.${method}.bind(real))((_, { signal }) => signal.throwIfAborted())`,
  `(real: mq.${type}) => real.${method}(traced(({ offset }, { signal }) => { is<number>()(signal && offset) }))`,
  `(real: mq.${type}) => real.${method}(logged(({ offset }, { signal }) => { is<number>()(signal && offset) }))`,
  `(real: mq.${type}) => real.${method}(mock.fn((_, { signal }) => signal.throwIfAborted()))`,
  `(real: mq.${type}) => real.${method}((_, context: mq.${context}) => context.signal.throwIfAborted())`,
  `(either: mq.${type}<string, Order> | mq.${type}<string, Date>) => either.${method}(({ key }) => console.log(key?.length))`
]

export const methodUses = [
  ...readers.flatMap(method => factoryUses(method, `{ ...${optionsOf(method)}, deserializers }`, 'Buffer')),
  ...writers.flatMap(method => factoryUses(method, '{ serializers }', 'mq.Bytes')),
  ...pairsOf(readers).map(([one, other]) => `(kind: '${one}' | '${other}') => ` +
    `is<${typeOf(one!)}<Buffer, Order> | ${typeOf(other!)}<Buffer, Order>>()` +
    `(client[kind]({ ...${optionsOf(one!)}, ...${optionsOf(other!)}, deserializers }))`),
  ...pairsOf(groups).map(([one, other]) => `(kind: '${one}' | '${other}') => client[kind](ofGroup).close()`),
  ...pairsOf(writers).flatMap(([one, other]) => ['', '{}', '{ serializers }'].map(options =>
    `(kind: '${one}' | '${other}') => client[kind](${options})`)),
  "(kind: 'consumer' | 'retryingConsumer') => client[kind]({ group: 'g', topics: [/t/] }).forEach(({ key }) => key)",
  "(kind: 'shareConsumer' | 'retryingConsumer') => client[kind]({ ...ofGroup, onError: e => e }).close()",
  "(kind: 'producer' | 'delayedProducer') => client[kind]().send({ ...message, delay: new Date() })",

  ...standIns('client', 'deadLetters'),
  "(letters: mq.DeadLetters): Pick<mq.RingMQ, 'deadLetters'> => ({ deadLetters: ({ topic }) => letters })",
  "is<mq.DeadLetters>()(null! as ReturnType<mq.RingMQ['deadLetters']>)",
  'class extends mq.RingMQ { override deadLetters (options: mq.DeadLettersOptions) { return super.deadLetters(options) } }',

  ...handlerUses('RetryingConsumer', 'forEach', 'WorkContext'),
  ...handlerUses('RetryingConsumer', 'run', 'WorkContext'),
  ...handlerUses('ShareConsumer', 'run', 'ShareContext'),
  '(either: mq.Consumer | mq.RetryingConsumer) => either.forEach(({ key }, { signal }) => [key, signal.aborted])',
  '(either: mq.ShareConsumer | mq.RetryingConsumer) => either.run((_, { signal }) => signal.throwIfAborted())',

  ...standIns('producer', 'send'),
  ...standIns('producer', 'sendBatch'),
  ...standIns('delayed', 'send'),
  ...['query', 'cancel', 'reschedule', 'release'].flatMap(method => [
    `(record: (name: mq.MessageName) => any): Pick<mq.DelayedProducer, '${method}'> => ({ ${method}: name => record(name) })`,
    `(record: (name: mq.MessageName) => any) => delayed.${method} = async name => record(name)`,
    `is<mq.MessageName>()(null! as Parameters<mq.DelayedProducer['${method}']>[0])`,
    `(Base: new () => mq.DelayedProducer) => class extends Base { override ${method} (name: mq.MessageName) { return anything } }`
  ]),
  '[message].map(producer.send.bind(producer))',
  "(): Pick<mq.Producer, 'send'> => ({ send: async given => (is<mq.OutgoingMessage>()(given), anything) })",
  '(tx: mq.Transaction | undefined, more: mq.MessageToSend) => (tx ?? producer).send(more)',
  '(tx: mq.Transaction | undefined) => (tx ?? delayed).send({ ...message, delay: 1 })',
  ...['Producer', 'DelayedProducer'].map(type =>
    `(either: mq.${type}<string, Order> | mq.${type}<string, Date>) => either.send({ topic: 't', value: null, delay: 1 })`),
  "(either: mq.Producer<string, Order> | mq.Producer<string, Date>) => either.sendBatch([{ topic: 't', value: null }])"
]

/** Version 0.4.0 takes a producer's types from its serializers or its context, whatever options it shares. */
export const sharedOptionUses = [
  'is<mq.Producer<mq.Bytes, Order>>()(client.producer({ ...common, serializers }))',
  'is<mq.Producer<mq.Bytes, any>>()(client.producer({ ...common, serializers: { value: JSON.stringify } }))',
  '(): mq.Producer<string, Order> => client.producer({ ...common, serializers: { value: ({ id }) => id.toFixed() } })',
  "<T,>(rest: Omit<mq.ProducerOptions, 'serializers'>) => " +
  'client.producer<string, T>({ ...rest, serializers: { value: value => JSON.stringify(value) } })',
  '<K, V>({ serializers, ...rest }: mq.ProducerOptions<K, V>): mq.ProducerOptions => rest'
]

const [ofOrders, order] = ['mq.ProducerOptions<string, Order>', 'mq.ProduceMessage<string, Order, mq.HeaderValue>']

/** In version 0.5.0, a producer's `partitionBy` has a plain function type. */
export const partitionByUses = [
  ...['client', '(client as mq.StrictRingMQ)'].map(owner =>
    `${owner}.producer({ serializers, partitionBy: ({ value }) => String(is<Order | null>()(value)) })`),
  '(): mq.ProducerOptions => ({ partitionBy: ({ value }) => String(is<mq.Bytes | null>()(value)) })',
  `(): ${ofOrders} => ({ partitionBy (given) { return String(is<${order}>()(given)) } })`,
  `(): ${ofOrders} => ({ partitionBy: traced(({ value }) => value!.id.toFixed()) })`,
  `(): ${ofOrders} => ({ partitionBy: mock.fn(({ value }: ${order}) => value!.id.toFixed()) })`,
  '<T,>(textOf: (value: T) => string) => client.producer<string, T>({ partitionBy: ({ value }) => textOf(value!) })',
  `is<mq.Producer<string, Order>>()(client.producer({ partitionBy: (given: ${order}) => given.key! }))`,
  'is<mq.Producer<mq.Bytes, Order>>()(client.producer({ serializers, partitionBy: (_: { value: unknown }) => "" }))',
  'is<mq.Producer<mq.Bytes, Order>>()(client.producer({ serializers: { value: (value: unknown) => String(value) }, ' +
  'partitionBy: (_: { value: Order | null }) => "" }))',
  ...['Order', 'T', 'any', 'unknown', 'string', 'Order | Date', "'a' | 'b'"].map(type =>
    `<T,>(partitionBy: mq.ProducerOptions<string, ${type}>['partitionBy']) => is<mq.Producer<string, ${type}>>()` +
    '(client.producer({ partitionBy, serializers: { value: value => JSON.stringify(value) } }))'),
  `({ partitionBy }: ${ofOrders}) => is<string | undefined>()(partitionBy?.({ topic: 't', value: { id: 1 } }))`,
  `({ partitionBy }: ${ofOrders}, all: ${order}[]) => [all.map(partitionBy!), partitionBy!.call(null, all[0]!)]`,
  `({ partitionBy = ({ topic }) => topic }: ${ofOrders}, given: ${order}) => partitionBy(given)`,
  `({ partitionBy }: ${ofOrders}, given: ${order}) => (partitionBy ?? ((other: ${order}) => other.topic))(given)`,
  `is<${order}>()(null! as Parameters<NonNullable<${ofOrders}['partitionBy']>>[0])`,
  ...['(given: { value: Date }) => string', '() => number'].map(wrong =>
    `is<false>()(null! as (${wrong}) extends ${ofOrders}['partitionBy'] ? true : false)`)
]

/** In version 0.5.0, a handler's context has neither `cutoff` nor `postponements`. */
export const contextUses = [
  ...handlerUses('RetryingConsumer', 'forEach', 'RetryContext'),
  ...handlerUses('RetryingConsumer', 'run', 'RetryContext'),
  ...handlerUses('ShareConsumer', 'run', 'RetryContext'),
  "(): Pick<mq.ShareConsumer, 'run'> => ({ run: async work => " +
  '{ await work(anything, { signal, abandoned: signal, postpone: async delay => console.log(delay) }) } })',
  '({ handler }: jobs.TaskDefinition<Order>, context: jobs.TaskContext) => handler!({ id: 1 }, context)',
  '({ handler }: ConstructorParameters<typeof jobs.Task>[1], context: jobs.TaskContext) => handler!(1, context)',
  'is<jobs.Task<Order, number, string>>()' +
  "(new jobs.Task(anything, { topic: 't', handler: ({ id }: Order, _: jobs.TaskContext<string>) => id }))"
]

const ofTask = 'ConstructorParameters<typeof jobs.Task<Order>>'
const ofHandler = `NonNullable<NonNullable<${ofTask}[1]>['handler']>`

/** In version 0.5.0, the options of a task's constructor are a plain `TaskDefinition`. */
export const constructorUses = [
  'class<T> extends jobs.Task<T> { definition: jobs.TaskDefinition<T>; ' +
  'constructor (...all: ConstructorParameters<typeof jobs.Task<T>>) { super(...all); this.definition = all[1] } }',
  `(Recorded: new (queue: jobs.JobQueue, _: jobs.TaskDefinition<Order>) => 1): new (...all: ${ofTask}) => unknown => Recorded`,
  '(Recorded: new <T, R, P, Read>(queue: jobs.JobQueue, _: jobs.TaskDefinition<T, R, P, Read>) => any): typeof jobs.Task => Recorded'
]

/**
 * This compiles up to version 0.5.0, in which a derived handler's context is a `TaskContext`. In version 0.6.0 it is a
 * `JobContext`, and no type is both.
 */
export const conflictingUses = [`(context: jobs.TaskContext): Parameters<${ofHandler}>[1] => context`]

/** A handler without annotations gets the whole context. */
export const wholeContextUses = [
  'client.shareConsumer(ofGroup).run(mq.skipTombstones((_, context) => is<mq.MessageContext>()(context)))',
  'client.retryingConsumer(ofGroup).forEach((_, context) => is<mq.MessageContext>()(context))',
  "new jobs.Task(anything, { topic: 't', handler: (_: Order, context) => is<jobs.JobContext>()(context) })",
  "new jobs.Task<Order>(anything, { topic: 't', handler: (_, { postpone }) => postpone('1s', { holdKey: true }) })",
  `(context: Parameters<${ofHandler}>[1]) => is<jobs.JobContext>()(context)`,
  `(): ${ofHandler} => (_, context) => take<jobs.JobContext>({ ...context, postponements: 2 })`,
  `(...all: ${ofTask}) => is<jobs.Task<Order>>()(new jobs.Task(...all))`,
  `(make: (...all: ${ofTask}) => void) => make(anything, { topic: 't', handler: ({ id }, { cutoff, postpone, postponements }) => ` +
  "cutoff.aborted || postpone(id * postponements, { holdKey: true }) })",
  'class extends jobs.Task<Order> { constructor () { super(anything, ' +
  "{ topic: 't', handler: (_, context) => is<jobs.JobContext>()(context) }) } }",
  `is<false>()(null! as { topic: 't', handler: (value: Order & Date) => void } extends ${ofTask}[1] ? true : false)`,
  `is<false>()(null! as { topic: 't', handler: (_: Order, context: jobs.JobContext & Date) => void } extends ${ofTask}[1] ? true : false)`
]

const importOf = (file: string | undefined): string => JSON.stringify(file!.replace(/\.d\.ts$/, '.js'))

/** Returns a program with one use on each line. */
export const programOf = (version: EntryPoints, uses: readonly string[]): string => `
import { mock } from 'node:test'
import * as mq from ${importOf(version.ringmq)}
import * as sdk from ${importOf(version['ringmq/client'])}
import * as jobs from ${importOf(version['ringmq/jobs'])}
interface Order { id: number }
declare const client: mq.RingMQ, producer: mq.Producer, delayed: mq.DelayedProducer, anything: any, signal: AbortSignal
declare const serializers: { value: (order: Order) => string }, deserializers: { value: (bytes: Buffer) => Order }
declare const common: mq.ProducerOptions
declare function take<Wanted> (value: Wanted): void
declare function traced<All extends unknown[], Result> (call: (...all: All) => Result): (...all: All) => Result
declare function logged<M, C> (work: (message: M, context: C) => void): (message: M, context: C) => void
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function is<Wanted> (): <Found>(value: Found, ...same: Same<Found, Wanted> extends true ? [] : [never]) => void
declare function like<Wanted> (model: Wanted): ReturnType<typeof is<Wanted>>
const [ofGroup, ofTopic, message] = [{ group: 'g', topics: ['t'] }, { topic: 't' }, { topic: 't', value: 'v' }]
${uses.map(use => `;(${use})`).join('\n')}
`
