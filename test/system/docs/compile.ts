/** Checks the types of examples against today's sources. */
import { join, relative } from 'node:path'
import type { Test } from 'tap'
import { API } from 'typescript-native/sync'
import { type Block, fileNameOf, isForJest, root } from './pages.ts'

/** What the compiler says of files in a strict project. */
export function errorsIn (t: Test, files: Readonly<Record<string, string | Record<string, string>>>): string {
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

/** What the examples of the manual use without declaring it. */
const manualSurroundings = `
declare const client: import('ringmq').RingMQ, consumer: import('ringmq').Consumer, lines: string[]
declare const message: import('ringmq').ConsumedMessage, queue: import('ringmq/jobs').JobQueue
declare const RingMQ: typeof import('ringmq').RingMQ, startBroker: typeof import('ringmq').startBroker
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

/** @param pages  the programs of each page. They import each other, so each page gets a folder. */
export function errorsInPages (t: Test, pages: ReadonlyArray<readonly Block[]>): string {
  const folders = pages.filter(blocks => blocks.length > 0).map(blocks => [
    blocks[0]!.place.replace(/:\d+$/, '').replace(/\W/g, '-'),
    Object.fromEntries(
      blocks.filter(block => !isForJest(block)).map(block => [
        fileNameOf(block) ?? `line-${block.place.split(':').at(-1)}.${block.language}`,
        block.code
      ])
    )
  ])
  return errorsIn(t, { ...Object.fromEntries(folders), 'surroundings.d.ts': manualSurroundings })
}
