/** A released type keeps its members' types, so that the release's programs go on compiling. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import ts from 'typescript'
import { projectRoot } from '../../support/folders.ts'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import * as last from '../0.4.0/release.ts'
import * as version3 from '../0.3.0/release.ts'
import { cases } from './cases.ts'
import { compareExports } from './compare.ts'
import { compile, emitDeclarations, entryPointsIn } from './declarations.ts'
import { programOf } from './uses.ts'

t.setTimeout(300_000)

t.test('planted changes', async t => {
  const planted = Object.entries(cases)
  const folder = t.testdir(Object.fromEntries(planted.flatMap(([, [text]], index) =>
    ['$1', '$2'].map((side, version) => [`${index}-${version}.d.ts`, `${text.replace(/«(.*?)→(.*?)»/g, side)}\nexport {}`]))))
  const versionsOf = (index: number) => [0, 1].map(version => ({ entry: join(folder, `${index}-${version}.d.ts`) }))
  const program = compile(planted.flatMap((_, index) => versionsOf(index)))
  t.same(program.getSyntacticDiagnostics().map(({ file }) => file.text), [])
  for (const [index, [name, [, ...reports]]] of planted.entries()) {
    const [released, later] = versionsOf(index)
    t.strictSame(compareExports(program, released!, later!), reports, name)
  }
})

t.test('releases', { skip: last.withoutRelease || version3.withoutRelease, timeout: 300_000 }, async t => {
  useCurrentBuild()
  const folder = t.testdir()
  const [earlier, released, today] = [
    await emitDeclarations(version3.openRelease().root, join(folder, 'earlier')),
    await emitDeclarations(last.openRelease().root, join(folder, 'last')),
    entryPointsIn(join(projectRoot, 'dist'))
  ]
  const uses = { released: join(folder, 'released.mts'), today: join(folder, 'today.mts') }
  writeFileSync(uses.released, programOf(released.ringmq!))
  writeFileSync(uses.today, programOf(today.ringmq!))
  const program = compile([earlier, released, today, uses])
  for (const [version, path] of Object.entries(uses)) {
    const source = program.getSourceFile(path)!
    const errors = [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)]
      .map(({ start, messageText }) => source.text.split('\n')[source.getLineAndCharacterOfPosition(start!).line]! +
        ` // ${ts.flattenDiagnosticMessageText(messageText, '\n').split('\n')[0]}`)
    t.strictSame(errors, [], `unions, stand-ins and wrappers of methods compile with the types: ${version}`)
  }
  t.strictSame(compareExports(program, released, today), [], "today's exports keep the types of the last release")
  t.strictSame(compareExports(program, earlier, released), [
    'BlockedKey.lastError: is new and required',
    'BlockedKey.runningMs: is new and required',
    'ConsumerOptions.deserializers: has gained PromiseLike<Key>',
    'ConsumerOptions.deserializers: has gained PromiseLike<Value>',
    'ConsumerOptions.topics[]: has gained RegExp',
    'DeserializerOptions.deserializers: has gained PromiseLike<Key>',
    'DeserializerOptions.deserializers: has gained PromiseLike<Value>',
    'Flow.delay: has gained Date',
    'FlowChild.delay: has gained Date',
    'GroupOptions.deserializers: has gained PromiseLike<Key>',
    'GroupOptions.deserializers: has gained PromiseLike<Value>',
    'GroupOptions.topics[]: has gained RegExp',
    'JobScheduleTiming.overlap: has gained "wait"',
    'JobToPut.delay: has gained Date',
    'ProducerOptions.partitioner: has gained PartitionFunction',
    'PutOptions.delay: has gained Date',
    'ReaderOptions.deserializers: has gained PromiseLike<Key>',
    'ReaderOptions.deserializers: has gained PromiseLike<Value>',
    'ReleaseOptions.delay: has gained Date',
    'RetryingConsumerOptions.deserializers: has gained PromiseLike<Key>',
    'RetryingConsumerOptions.deserializers: has gained PromiseLike<Value>',
    'RetryingConsumerOptions.topics[]: has gained RegExp',
    'ShareConsumerOptions.deserializers: has gained PromiseLike<Key>',
    'ShareConsumerOptions.deserializers: has gained PromiseLike<Value>',
    'TaskContext.postpone(delay): has gained Date',
    'TaskContext.results: has a new signature',
    'TaskDefinition.backOff: has gained BackOffFunction',
    'TaskOptions.backOff: has gained BackOffFunction',
    'Timing.overlap: has gained "wait"',
    'TransactionalConsumerOptions.deserializers: has gained PromiseLike<Key>',
    'TransactionalConsumerOptions.deserializers: has gained PromiseLike<Value>',
    'TransactionalConsumerOptions.topics[]: has gained RegExp'
  ], 'the comparison finds what version 0.4.0 has changed')
})
