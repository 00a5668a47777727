/** A released type keeps its members' types, so that the release's programs go on compiling. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import * as version4 from '../0.4.0/release.ts'
import * as version5 from '../0.5.0/release.ts'
import * as version6 from '../0.6.0/release.ts'
import { cases } from './cases.ts'
import { compareExports } from './compare.ts'
import { compile, emitDeclarations, type EntryPoints, entryPointsIn, errorsIn } from './declarations.ts'
import { handlerUses } from './handlers.ts'
import { optionUses } from './options.ts'
import {
  conflictingUses, constructorUses, contextUses, methodUses, partitionByUses, programOf, sharedOptionUses, wholeContextUses
} from './uses.ts'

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

const skip = version6.withoutRelease || version5.withoutRelease || version4.withoutRelease

t.test('releases', { skip, timeout: 300_000 }, async t => {
  useCurrentBuild()
  const folder = t.testdir()
  const types4 = await emitDeclarations(version4.openRelease().root)
  const types5 = await emitDeclarations(version5.openRelease().root)
  const types6 = await emitDeclarations(version6.openRelease().root)
  const today = entryPointsIn(join(projectRoot, 'dist'))
  const program = compile([types4, types5, types6, today])
  const errorsOf = (version: EntryPoints, uses: readonly string[]): Map<string, string> => {
    const path = join(folder, 'uses.mts')
    writeFileSync(path, programOf(version, [...new Set(uses)]))
    return errorsIn(compile([{ path }], program), path)
  }

  const generated = [types4, types5, types6].flatMap(types => [...optionUses(program, types), ...handlerUses(program, types)])
  const uses5 = [...partitionByUses, ...contextUses]
  const releases = [
    ['0.4.0', types4, sharedOptionUses, conflictingUses],
    ['0.5.0', types5, [...uses5, ...constructorUses], conflictingUses],
    ['0.6.0', types6, [...sharedOptionUses, ...uses5, ...wholeContextUses], []]
  ] as const
  const errors = errorsOf(today, [...methodUses, ...releases.flatMap(([, , written]) => written), ...generated.flatMap(([, uses]) => uses)])
  t.strictSame(generated.filter(([, uses]) => uses.every(use => errors.has(use))), [], 'each options type and handler has a valid use')
  for (const [version, types, written, lost] of releases) {
    // To save time, a release compiles only those generated uses that fail today.
    const released = errorsOf(types, [...written, ...errors.keys()])
    t.strictSame([...methodUses, ...written].filter(use => released.has(use)), [], `the written uses are valid in ${version}`)
    t.strictSame([...errors.keys()].filter(use => !released.has(use)), lost, `what compiles with ${version} compiles today`)
  }

  // `constructorUses` and the generated uses show what the two signatures of this constructor keep.
  const task = ['Task.constructor: has a new signature']
  t.strictSame(compareExports(program, types4, today), task, "today's exports keep the types of version 0.4.0")
  t.strictSame(compareExports(program, types5, today), [
    // Programs of version 0.4.0 need it, and `partitionByUses` shows that those of 0.5.0 do not notice.
    'ProducerOptions.partitionBy: has a new signature',
    // `contextUses` shows that a program which calls a handler itself can still omit these.
    ...['RetryingConsumer.forEach', 'RetryingConsumer.run', 'ShareConsumer.run'].flatMap(method =>
      ['cutoff', 'postponements'].map(name => `${method}(work)(context).${name}: is new and required`)),
    'StrictRingMQ.producer(options).partitionBy: has a new signature',
    ...task
  ], "today's exports keep the types of version 0.5.0")
  t.strictSame(compareExports(program, types6, today), task, "today's exports keep the types of version 0.6.0")
})
