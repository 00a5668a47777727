/** What an editor says: it refuses types that no deserializer makes, and infers the right types. */
import { join } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import { root } from '../docs/pages.ts'

const surroundings = `
declare const RingMQ: typeof import('ringmq').RingMQ, queue: import('ringmq/jobs').JobQueue
declare const client: import('ringmq').RingMQ
const [producer, delayed] = [client.producer(), client.delayedProducer()]
`

const head = `
import type * as mq from 'ringmq'
import { asDuration, hasCode, skipTombstones, withContext } from 'ringmq'
import { asError, Task } from 'ringmq/jobs'
interface Order { id: number }
declare const parse: (bytes: Buffer) => Order, write: (order: Order) => string, anything: any, maybe: string | undefined
declare const order: Order, thrown: unknown, error: mq.RingMQError, consumed: mq.ConsumedMessage
type Same<A, B> = (<T>() => T extends A ? 1 : 2) extends <T>() => T extends B ? 1 : 2 ? true : false
declare function is<Wanted> (): <Found>(value: Found, ...same: Same<Found, Wanted> extends true ? [] : [never]) => void
const [ofGroup, ofTopic, message] = [{ group: 'g', topics: ['t'] }, { topic: 't' }, { topic: 't', value: 'v' }]
`

const readers = [
  ['consumer', 'ofGroup', 'ConsumerOptions'],
  ['retryingConsumer', 'ofGroup', 'RetryingConsumerOptions'],
  ['shareConsumer', 'ofGroup', 'ShareConsumerOptions'],
  ['transactionalConsumer', 'ofGroup', 'TransactionalConsumerOptions'],
  ['reader', 'ofTopic', 'ReaderOptions'],
  ['table', 'ofTopic', 'TableOptions']
]
const writers = [
  ['producer', 'ProducerOptions'],
  ['orderedProducer', 'OrderedProducerOptions'],
  ['delayedProducer', 'DelayedProducerOptions']
]

const unsafe = [
  ...readers.flatMap(([name, base]) => [
    `client.${name}<string, Order>(${base})`,
    `client.${name}<Buffer, Order>({ ...${base}, onError: error => console.log(error) })`,
    `client.${name}<string>({ ...${base}, deserializers: undefined })`,
    `client.${name}<string, Order>({ ...${base}, deserializers: { value: parse } })`,
    `client.${name}<string, Order>({ ...${base}, deserializers: { value: bytes => JSON.parse(String(bytes)) } })`,
    `client.${name}<string, Order>({ ...${base}, deserializers: { key: String } })`,
    `<T>() => client.${name}<Buffer, T>(${base})`
  ]),
  "client.consumer<string, Order>({ group: 'g', topics: ['t'] })",
  '(): mq.Consumer<Buffer, Order> => client.consumer(ofGroup)',
  'client.table({ ...ofTopic, serializers: { value: write } })'
]

const safe = [
  ...readers.flatMap(([name, base, options]) => [
    `client.${name}(${base})`,
    `client.${name}(anything)`,
    `client.${name}<Buffer, Buffer>(${base})`,
    `client.${name}<Uint8Array, unknown>(${base})`,
    `client.${name}({ ...${base}, deserializers: { value: parse } })`,
    `client.${name}({ ...${base}, deserializers: { key: bytes => bytes.length, value: withContext(parse) } })`,
    `client.${name}<Buffer, Order>({ ...${base}, deserializers: { value: bytes => JSON.parse(String(bytes)) } })`,
    `client.${name}<string, Order>({ ...${base}, deserializers: { key: String, value: parse } })`,
    `(deserializers: { key: (bytes: Buffer) => string, value: typeof parse }) => client.${name}({ ...${base}, deserializers })`,
    `(options: mq.${options}<Buffer, unknown>) => client.${name}(options)`,
    `<K, V>(options: mq.${options}<K, V> & mq.RequiredDeserializers<K, V>) => client.${name}<K, V>(options)`,
    `<V>(value: (bytes: Buffer) => V) => client.${name}({ ...${base}, deserializers: { value } })`,
    `(options: Parameters<mq.RingMQ['${name}']>[0]) => is<mq.${options}<unknown, unknown>>()(options)`,
    `client.${name}.bind(client)`
  ]),
  'is<mq.Consumer>()(client.consumer(ofGroup))',
  'is<mq.Consumer<Buffer, Order>>()(client.consumer({ ...ofGroup, deserializers: { value: async b => parse(b) } }))',
  'client.table({ ...ofTopic, deserializers: { value: b => parse(b) }, onChange: c => is<Order | undefined>()(c.value) })',
  'client.table({ ...ofTopic, serializers: { value: write }, deserializers: { value: bytes => parse(bytes) } })',
  ...writers.flatMap(([name, options]) => [
    `client.${name}()`,
    `client.${name}({})`,
    `client.${name}(anything)`,
    `client.${name}<string, string>()`,
    `client.${name}({ serializers: { value: JSON.stringify } })`,
    `client.${name}<string, Order>({ serializers: { value: order => write(order) } })`,
    `(options?: mq.${options}<string, Order>) => client.${name}(options)`,
    `<K, V>(options: mq.${options}<K, V>) => client.${name}(options)`
  ]),
  '(): [mq.RingMQ, mq.Producer, mq.DelayedProducer] => [client, producer, delayed]',
  '(tx: mq.Transaction | undefined, more: mq.MessageToSend) => [(tx ?? producer).send(message), (tx ?? producer).send(more)]',
  '(tx: mq.Transaction | undefined) => (tx ?? delayed).send({ ...message, delay: 1 })',
  "producer.send({ ...message, cancel: 'a', delay: new Date() })",
  ...["idempotencyKey: 'a'", "cancel: 'a'", 'hold: undefined', 'priority: 1, delay: maybe ? 0 : undefined']
    .flatMap(fields => [`producer.send({ ...message, ${fields} })`, `producer.sendBatch([{ ...message, ${fields} }])`]),
  "producer.send({ ...consumed, topic: 't' })",
  'producer.send(anything)',
  'producer.sendBatch(anything)',
  'producer.sendBatch([])',
  '(message: mq.OutgoingMessage) => [producer.send(message), producer.sendBatch([message]), delayed.send(message)]',
  '[message].map(producer.send.bind(producer))',
  "(): Pick<mq.Producer, 'send'> => ({ send: async ({ topic }) => ({ topic, partition: 0, offset: 0 }) })",
  "delayed.send({ ...message, delay: '1h' })",

  'hasCode(thrown, "TIMEOUT", "NOT_CONTROLLER") && is<boolean>()(thrown.canRetry)',
  'hasCode(error, "TIMEOUT") || is<mq.RingMQError>()(error)',
  'producer.send({ ...message, delay: asDuration(process.env.DELAY) })',
  ...[['consumer', 'forEach'], ['retryingConsumer', 'forEach'], ['shareConsumer', 'forEach']].map(([name, start]) =>
    `client.${name}({ ...ofGroup, deserializers: { value: parse } })` +
    `.${start}(skipTombstones(async ({ value, offset }, context) => is<number>()(context && value.id + offset)))`
  ),
  ...[['retryingConsumer', 'forEach'], ['shareConsumer', 'forEach']].flatMap((
    [name, start]
  ) => [
    `client.${name}(ofGroup).${start}((_, context) => is<mq.MessageContext>()(context))`,
    `client.${name}(ofGroup).${start}((_, { postpone }: mq.MessageContext) => postpone('1s'))`,
    `client.${name}(ofGroup).${start}(skipTombstones((_, { postpone }) => postpone('1s')))`
  ]),
  'client.transactionalConsumer(ofGroup).forEach(skipTombstones(({ value }, tx) => { tx.send({ topic: "t", value }) }))',
  'new Task(queue, ofTopic).on("failed", ({ error }) => is<Error>()(asError(error)))',
  'new Task(queue, { ...ofTopic, handler: async ({ id }: Order, { cutoff }) => cutoff ? id : 0 })' +
  '.on("completed", ({ value, result }) => [is<Order>()(value), is<number>()(result)])',
  'client.deadLetters({ group: "g", topic: "t" }).withDeserializers({ value: parse }).show("0-1")' +
  '.then(letter => is<Order | null>()(letter!.value))',
  "(letters: ReturnType<mq.RingMQ['deadLetters']>) => is<mq.DeadLetters>()(letters)",
  'client.producer({ serializers: { value: write }, partitionBy: ({ value }) => String(is<Order | null>()(value)) })'
]

const wrong = [
  'hasCode(thrown, "TIMEOT")',
  'client.consumer({ group: "g", topics: ["t"], retires: 1 })',
  'client.consumer<Buffer, Order>({ ...ofGroup, deserializers: { value: String } })',
  'client.shareConsumer({ ...ofGroup, sessionTimeout: 1 })',
  'client.deadLetters<string, Order>({ group: "g", topic: "t" })',
  'producer.send({ topic: "t", value: "v", cancle: "a" })',
  'is<string>()(order)'
]

const lines = [...unsafe, ...safe, ...wrong]

const folder = join(import.meta.dirname, 'in-the-editor')
const files = new Map([
  [join(folder, 'surroundings.ts'), surroundings],
  [join(folder, 'cases.ts'), head + lines.map(line => `;(${line})\n`).join('')]
])

useCurrentBuild()
const readFile = (path: string): string | undefined => files.get(path) ?? ts.sys.readFile(path)
const service = ts.createLanguageService({
  ...ts.sys,
  useCaseSensitiveFileNames: () => true,
  readFile,
  fileExists: path => files.has(path) || ts.sys.fileExists(path),
  getScriptFileNames: () => [...files.keys()],
  getScriptVersion: () => '1',
  getScriptSnapshot: path => ts.ScriptSnapshot.fromString(readFile(path) ?? ''),
  getDefaultLibFileName: ts.getDefaultLibFilePath,
  getCompilationSettings: () => ({
    strict: true,
    lib: ['lib.esnext.d.ts'],
    types: [],
    module: ts.ModuleKind.NodeNext,
    moduleDetection: ts.ModuleDetectionKind.Legacy,
    paths: { ringmq: [join(root, 'dist/index.d.ts')], 'ringmq/*': [join(root, 'dist/*/index.d.ts')] }
  })
})
const [, cases] = [...files.keys()] as [string, string]

function linesOf (diagnostics: readonly ts.Diagnostic[]): string[] {
  return [...new Set(diagnostics.map(({ file, start }) => file!.getLineAndCharacterOfPosition(start!).line))]
    .sort((a, b) => a - b).map(line => lines[line - head.split('\n').length + 1] ?? `line ${line}`)
}

t.test('exactly the unsafe calls and the mistakes do not compile', async t => {
  t.same(linesOf(service.getSemanticDiagnostics(cases)), [...unsafe, ...wrong])
})
