import { Worker } from 'node:worker_threads'
import t from 'tap'
import { hasPreloads, inheritedFlags, processFlags, threadFlags } from '../../src/base/node-flags.ts'

const parent = (line: string, options = '') => ({ execArgv: line.split(' '), env: { NODE_OPTIONS: options } })

t.test('a thread gets the flags that find modules or restrict it, with their values', async t => {
  const kept =
    '--loader ./a.mjs -C dev -r /app/.pnp.cjs --preserve_symlinks --permission --allow-fs-read=/app --tls-min-v1.3'
  const given = parent(`--import ./b.mjs --input-type module ${kept} --require=./c.cjs --expose-gc --watch -e run()`)
  t.equal(threadFlags(false, given).execArgv.join(' '), kept)
  t.equal(threadFlags(true, given).execArgv.join(' '), `--import ./b.mjs ${kept} --require=./c.cjs`)
  t.same([hasPreloads(given), hasPreloads(parent(kept))], [true, false])
})

t.test('NODE_OPTIONS keeps its quoting, and a process also keeps the flags of a whole process', async t => {
  const given = parent('', String.raw`-r "my --loader.cjs"  --inspect-brk --require="C:\\my app\\.pnp.cjs" --title a\b`)
  const yarn = String.raw`"--require=C:\\my app\\.pnp.cjs"`
  t.equal(threadFlags(false, given).env.NODE_OPTIONS, yarn)
  t.equal(processFlags(false, given).env.NODE_OPTIONS, String.raw`${yarn} "--title" "a\\b"`)
})

t.test('no child reports its modules to a watcher', async t => {
  t.same(inheritedFlags({ execArgv: [], env: { WATCH_REPORT_DEPENDENCIES: '1', TZ: 'UTC' } }), { env: { TZ: 'UTC' } })
})

t.test('Worker accepts every flag that passes', async t => {
  const all = [...process.allowedNodeEnvironmentFlags].filter(flag => /^--(?!no-|tls-m)/.test(flag)).map(flag =>
    `${flag}=1`
  )
  const { execArgv } = threadFlags(true, parent(all.join(' ')))
  t.ok(execArgv.length > 30)
  // One unknown flag keeps the thread from starting, and the error lists all that were refused.
  t.throws(() => new Worker('', { eval: true, execArgv: [...execArgv, '--unknown'] }), { message: /flags: --unknown$/ })
})
