/**
 * The programs and commands of the last release's guides and examples work with today's package, or the changelog says
 * what to write instead. Today's tests already run those whose text is unchanged, so this runs only the others.
 */
import { execFile } from 'node:child_process'
import { existsSync, globSync, readFileSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import { promisify } from 'node:util'
import t, { Test } from 'tap'
import { libraryVersion } from '../../../../src/base/host/copies.ts'
import { openBroker } from '../../../broker/kit.ts'
import { openRelease, withoutRelease } from '../../../trials/last-release.ts'
import { withSources } from '../../examples/sources.ts'
import { errorsInPages } from '../compile.ts'
import { blocksOf, root } from '../pages.ts'
import { followGuide, type GuideOptions } from './follow.ts'

type Edits = Readonly<Record<string, string>>

interface Break {
  /** Words of its step under "Before you upgrade". */
  readonly step: string
  /** The step, applied to the file: its text, and what replaces that. */
  readonly edits: Edits
}

// Each release empties these three lists, whose keys are paths in the last release.

const cutoff: Break = {
  step: 'Handlers get no `signal` or `abandoned`',
  edits: {
    'tx, { signal }': 'tx, { cutoff }',
    'catchUp({ signal })': 'catchUp({ signal: cutoff })',
    'abandoned }': 'cutoff }'
  }
}

const keptForWait = (edits: Edits): Break => ({ step: 'Waiting for a job needs `keep`', edits })
const keptForKey = (edits: Edits): Break => ({ step: "A job's idempotency key needs `keep`", edits })

/** What fails with today's package. */
const breaks: Readonly<Record<string, Break>> = {
  'docs/guides/sdk.md': {
    step: 'The type `StrictRingMQ` is removed',
    edits: { ', type StrictRingMQ': '', ': StrictRingMQ': '' }
  },
  'docs/guides/transactions.md': cutoff,
  'docs/guides/job-limits.md': keptForWait({
    "{ topic: 'mail', handler: async text => console.log(text) }":
      "{\n  topic: 'mail',\n  defaultJobOptions: { keep: '1h' },\n  handler: async text => console.log(text)\n}"
  }),
  'docs/guides/job-workers.md': keptForWait({ 'retries: 1,': "defaultJobOptions: { keep: '1h' },\n  retries: 1," }),
  'docs/guides/managing-jobs.md': keptForKey({
    'd --idempotency': 'd --keep 1d --idempotency',
    '2h --': '2h --keep 1d --'
  }),
  'docs/guides/job-failures.md': keptForWait({
    "'anna@example.com' })": "'anna@example.com' }, { keep: '1h' })",
    'last error: ': 'error: '
  }),
  'examples/jobs-broker.mjs': keptForKey({ "'order-17' }": "'order-17', keep: '1d' }" }),
  'examples/jobs-control.mjs': keptForWait({ "delay: '100ms' }": "delay: '100ms', keep: '1m' }" }),
  'examples/jobs-key-rates.mjs': keptForWait({
    'concurrency: 10,': "concurrency: 10,\n  defaultJobOptions: { keep: '1h' },"
  }),
  'examples/jobs-redis.mjs': { step: '`appendonly yes`, or `acceptJobLoss: true`', edits: {} },
  'examples/services/tasks.mjs': keptForKey({ 'String(id) })': "String(id), keep: '1h' })" }),
  'examples/delayed.mjs': {
    step: "`delayName` is a delayed message's only name",
    edits: { idempotencyKey: 'delayName', 'delayed.cancel({': 'delayed.cancelNamed({' }
  },
  'examples/services/group.mjs': cutoff,
  'examples/services/transactions.mjs': cutoff,
  'examples/word-count.mjs': cutoff,
  'README.md': {
    step: '`--security off` to stay open',
    edits: { 'ringmq broker --': 'ringmq broker --security off --' }
  },
  'docs/guides/topics.md': {
    step: 'give `--force` or `force: true`',
    edits: { 'orders --partitions 6': 'orders --partitions 6 --force' }
  },
  'docs/security/clients.md': {
    step: '`--disconnect` or `--keep-connections`',
    edits: { '--password-file new.password': '--password-file new.password --keep-connections' }
  }
}

/** The options of the changed pages that need any, as in the release's own tests. */
const options: Readonly<Record<string, GuideOptions>> = {
  'docs/guides/webhooks.md': { replace: { 'node_modules/ringmq': withoutRelease ? '' : openRelease().root } }
}

/** What has changed but needs what this test lacks, such as Java or an earlier page, with the reason why it still works. */
const notRun: Readonly<Record<string, string>> = {
  'examples/services/group.mjs': "with the step, it is today's example",
  'examples/services/transactions.mjs': "with the step, it is today's example",
  'examples/services/tasks.mjs': "with the step, it is today's example",
  'examples/jobs-redis.mjs': 'only its comment has changed, which now gives the step',
  'docs/guides/nestjs.md': 'its module and service make the same calls as examples/nestjs, which is unchanged',
  'examples/word-count.mjs': "with the step, it is today's example",
  'examples/python/worker.py': 'it only reads newer names of two fields, and responses still have the old ones',
  'examples/webhooks/webhooks.test.mts': 'it has only gained a test of redirects',
  'README.md': "today's README only adds a job to its program, and the step to its command for Docker",
  'docs/security/clients.md': "with the step, its commands are those of today's page",
  'docs/guides/consumer-groups.md': 'its commands are unchanged, and one no longer prints when the offsets expire',
  'docs/guides/from-kafka.md': "today's page only leaves out offsets.retention_minutes, which works as before",
  'docs/guides/stream-processing.md': "today's page only leaves out --committed, which works as before",
  'docs/guides/go.md': "today's page only leaves out ringmq.delay=true, which works as before",
  'docs/guides/java.md': "today's page only leaves out ringmq.delay=true, which works as before",
  'docs/guides/python.md': "today's page only leaves out ringmq.delay=true and librdkafka's check.crcs"
}

const guides = ['README.md', 'docs/tour.md', 'docs/guides/*.md', 'docs/security/*.md']
const isPage = (path: string): boolean => path.endsWith('.md')
const edited = (text: string, edits: Edits): string =>
  Object.entries(edits).reduce((text, [old, current]) => text.replaceAll(old, () => current), text)

/** The blocks of a page, or the text of an example. */
function programsIn (path: string): string[] {
  if (!existsSync(join(root, path))) return []
  return isPage(path) ? blocksOf(path).map(({ code }) => code) : [readFileSync(join(root, path), 'utf8')]
}

/** Runs a test apart from this file's, so that its failure is only a result. */
async function passes (check: (t: Test) => Promise<void>): Promise<boolean> {
  const apart: Test = new Test({})
  apart.resume()
  await apart.test('check', check)
  apart.end()
  return apart.passing()
}

t.test("the last release's guides and examples", { skip: withoutRelease }, async t => {
  const release = openRelease().root
  const released = (path: string): string => relative(root, join(release, path))
  const { expected } = await import(join(release, 'test/system/examples/outputs.ts')) as {
    expected: Record<string, RegExp>
  }

  function isUnchanged (path: string, edits: Edits): boolean {
    const today = programsIn(path)
    return programsIn(released(path)).every(program => today.includes(edited(program, edits)))
  }

  async function checkPage (t: Test, path: string, edits: Edits): Promise<void> {
    const programs = blocksOf(released(path), 'js', 'ts').map(block => ({ ...block, code: edited(block.code, edits) }))
    if (programs.length > 0 && !t.equal(errorsInPages(t, [programs]), '', 'its programs compile')) return
    await followGuide(t, released(path), { ...options[path], replace: { ...options[path]?.replace, ...edits } })
  }

  async function checkExample (t: Test, path: string, edits: Edits): Promise<void> {
    const [name, output] = [basename(path), expected[relative('examples', path)]]
    if (output === undefined) throw new Error(`${path} has changed, and cannot run here: list it in notRun`)
    const cwd = t.testdir({ [name]: withSources(edited(programsIn(released(path))[0]!, edits)) })
    const env = { ...process.env, NODE_OPTIONS: '', RINGMQ_BROKER: (await openBroker(t)).address }
    t.match((await promisify(execFile)(process.execPath, [name], { cwd, env, timeout: 300_000 })).stdout, output)
  }

  const examples = globSync('examples/**/*.*', { cwd: release, exclude: ['**/package*.json'] })
  const paths = [...globSync(guides, { cwd: release }), ...examples]
  t.ok(paths.length > 50)
  const changed = paths.filter(path => !isUnchanged(path, {}))
  const listed = [breaks, options, notRun].flatMap(Object.keys)
  t.strictSame(listed.filter(path => !changed.includes(path)), [], 'the lists name only what has changed')

  const changes = readFileSync(join(root, `docs/changes/${libraryVersion}.md`), 'utf8')
  const steps = changes.split(/^## /m).find(section => section.startsWith('Before you upgrade'))!.replace(/\s+/g, ' ')
  for (const path of changed) {
    await t.test(path, async t => {
      const [check, { step, edits = {} }] = [isPage(path) ? checkPage : checkExample, { ...breaks[path] }]
      if (step !== undefined) t.ok(steps.includes(step), 'the changelog has its step')
      if (path in notRun) return t.pass(notRun[path]!)
      if (step !== undefined) t.notOk(await passes(async t => await check(t, path, {})), 'it fails without the step')
      if (!isUnchanged(path, edits)) await check(t, path, edits)
    })
  }
})
