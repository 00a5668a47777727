/** The examples in the comments of the SDK, and those of the manual, are programs that compile. */
import { join, relative } from 'node:path'
import t, { type Test } from 'tap'
import { API } from 'typescript-native/sync'
import { modules } from '../../../scripts/reference/pages.ts'
import { PublicTypes } from '../../../scripts/reference/public-types.ts'
import { blocksOf, fileNameOf, isForJest, pages, platformGuides, root } from './pages.ts'

process.chdir(root)

/** What an example calls an object of its type, where that is not the type's name in small letters. */
const shortNames: Readonly<Record<string, string>> = {
  GroupConsumer: 'consumer',
  OrderedProducer: 'producer',
  DelayedProducer: 'delayed',
  TransactionProducer: 'producer',
  TransactionalConsumer: 'consumer',
  RetryingConsumer: 'consumer',
  DeadLetters: 'deadLetters',
  Transaction: 'tx'
}

/** What the program around an example has. */
const surroundings = `
import { type Broker, type ConsumedMessage, RingMQ, startBroker, type StrictRingMQ, type TransactionListener, TryAgainError, withContext } from '${root}/src/index.ts'
import { asDuration, asError, asSize, hasCode, skipTombstones } from '${root}/src/index.ts'
import { type Job, JobQueue, PermanentError, Task } from '${root}/src/jobs/index.ts'
declare const broker: Broker, client: RingMQ, id: string, job: Job, lines: string[], listener: TransactionListener, message: ConsumedMessage, password: string, queue: JobQueue
declare const photos: string[], resize: Task<string, string>, zip: Task<string>, reports: Task<{ format: string }>, emails: Task<{ to: string }>
interface Order { item: string }
declare function store (...values: unknown[]): Promise<void>
declare function sendMail (value: unknown): Promise<void>
declare function send (to: string, signal: AbortSignal): Promise<void>
declare function invoiceOf (value: Buffer | null): Buffer
`

/** What the compiler says of files in a strict project. */
function errorsIn (t: Test, files: Readonly<Record<string, string | Record<string, string>>>): string {
  const directory = t.testdir({
    ...files,
    'tsconfig.json': JSON.stringify({
      extends: join(root, 'tsconfig.json'),
      compilerOptions: {
        ...{ rewriteRelativeImportExtensions: false, noUnusedLocals: false, noUnusedParameters: false },
        ...{ allowImportingTsExtensions: true },
        ...{ checkJs: true, moduleDetection: 'force', typeRoots: [join(root, 'node_modules/@types')] },
        paths: { ringmq: [join(root, 'src/index.ts')], 'ringmq/*': [join(root, 'src/*/index.ts')] }
      },
      include: ['**/*']
    })
  })
  const api = new API({ cwd: root })
  t.teardown(() => api.close())
  const { program } = api.createSnapshot({ openProjects: [join(directory, 'tsconfig.json')] }).getProjects()[0]!
  // `tsc` would also check all the sources that these files import.
  const own = program.getSourceFileNames().filter(path => !relative(directory, path).startsWith('..'))
  return [
    ...program.getConfigFileParsingDiagnostics(),
    ...program.getProgramDiagnostics(),
    ...program.getSyntacticDiagnostics(own),
    ...program.getSemanticDiagnostics(own)
  ].map(({ fileName, startPosition, text }) => `${fileName}:${(startPosition?.line ?? 0) + 1}: ${text}`).join('\n')
}

t.test('wrong examples do not compile', async t => {
  const wrong = 'const order = {}.toString()\norder.publish()'
  const errors = errorsIn(t, { 'a.ts': wrong, page: { 'b.js': wrong, 'c.mjs': 'const = 1' } })
  for (const error of [/a\.ts:2: .*publish/, /b\.js:2: .*publish/, /c\.mjs:1: /]) t.match(errors, error)
})

t.test('every example compiles', async t => {
  const types = new PublicTypes(modules)
  const examples = [...types.exports].flatMap(([name, [module]]) => {
    const { doc, calls } = types.describe(name)
    const own = shortNames[name] ?? `${name[0]!.toLowerCase()}${name.slice(1)}`
    // Those that programs make themselves are among the surroundings, or the example makes one.
    const isGiven = !calls.some(({ title }) => title.startsWith('new ') || title.startsWith(`${name}(`))
    const parameter = isGiven ? `${own}: import('${root}/${modules[module as keyof typeof modules]}').${name}` : ''
    const texts = [doc, ...calls.map(call => call.doc)].flatMap(({ tags }) => tags).filter(([tag]) => tag === 'example')
      .map(([, text]) => text)
    return texts.map(text => `async (${parameter}) => {{\n${text}\n}}`)
  })
  types.close()
  t.ok(examples.length > 40)
  t.equal(errorsIn(t, { 'examples.ts': `${surroundings}export const examples = [\n${examples.join(',\n')}\n]\n` }), '')
})

/** What the examples of the manual use without declaring it. */
const manualSurroundings = `
declare const client: import('ringmq').RingMQ, consumer: import('ringmq').Consumer, lines: string[]
declare const message: import('ringmq').ConsumedMessage, queue: import('ringmq/jobs').JobQueue
declare const RingMQ: typeof import('ringmq').RingMQ, startBroker: typeof import('ringmq').startBroker
type StrictRingMQ = import('ringmq').StrictRingMQ
declare const Task: typeof import('ringmq/jobs').Task
type TaskOf<Value, Result = unknown> = import('ringmq/jobs').Task<Value, Result>
declare const emails: TaskOf<{ to: string }>, imports: TaskOf<{ url: string }>, index: TaskOf<{ document: number }>
declare const resize: TaskOf<string, string>, photos: string[], url: string, messageId: string
declare function pack (album: unknown, files: string[]): Promise<void>
interface Order { item: string }
declare function store (value: unknown): Promise<void>
declare function sendMail (value: unknown): Promise<void>
declare function storeOrder (transactionId: string, value: unknown): Promise<void>
declare function findOrder (transactionId: string): Promise<boolean>
// Its types declare a default export, but the class is the whole of its CommonJS module.
declare module 'jackd' {
  const Jackd: typeof import('${root}/node_modules/jackd/dist/index.js').default
  export default Jackd
}
// Not installed here.
declare module '@opentelemetry/sdk-node'
`

t.test('every example of the manual compiles', async t => {
  // The programs of a page import each other, so each page gets a folder.
  const files = pages.filter(page => !platformGuides.includes(page)).map(page =>
    [
      page.replace(/\W/g, '-'),
      Object.fromEntries(
        blocksOf(page, 'js', 'ts').filter(block => !isForJest(block)).map(block => [
          fileNameOf(block) ?? `line-${block.place.split(':')[1]}.${block.language}`,
          block.code
        ])
      )
    ] as const
  )
  t.ok(files.flatMap(([, programs]) => Object.keys(programs)).length > 20)
  t.equal(errorsIn(t, { ...Object.fromEntries(files), 'surroundings.d.ts': manualSurroundings }), '')
})
