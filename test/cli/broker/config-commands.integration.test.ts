// own process: it sets environment variables
/** Tests the output of `ringmq config` for files as users save them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { settingNames } from '../../../src/config/config.ts'
import { type Output, runHere } from '../in-process.ts'

interface Shown {
  readonly key: string
  readonly value: unknown
  readonly unit?: string
  readonly from: string
}

const saved = (t: Test, content: string | Buffer, name = 'broker.yaml'): string => {
  const path = join(t.testdir(), name)
  writeFileSync(path, content)
  return path
}
const check = async (t: Test, path: string, ...flags: string[]): Promise<Output> =>
  await runHere(t, ['config', 'check', path, ...flags])
const show = async (t: Test, ...flags: string[]): Promise<Map<string, Shown>> => {
  const { code, stdout, stderr } = await runHere(t, ['config', 'show', '--json', ...flags])
  t.equal(code, 0, stderr)
  return new Map((JSON.parse(stdout) as Shown[]).map(shown => [shown.key, shown]))
}

t.test('check lists every mistake with its line, what is allowed, and the key that was probably meant', async t => {
  const path = saved(
    t,
    `# a broker
node_id: broker-1
raft:
  rtt_milisecond: 200
  election_rtt: many
bind_prt: 9092
discovery:
  endpoints: [127.0.0.1:7001]
compression_type: rar
`
  )
  const { code, stdout, stderr } = await check(t, path)
  t.equal(code, 2)
  t.equal(stdout, '')
  t.same(stderr.replaceAll(path, 'FILE').trim().split('\n'), [
    'ringmq: raft.rtt_milisecond: unknown key in FILE:4; did you mean raft.rtt_millisecond?',
    'ringmq: bind_prt: unknown key in FILE:6; did you mean bind_port?',
    'ringmq: raft.election_rtt: "many" (from FILE:5) is not allowed; allowed: a whole number from 2 to 10000',
    'ringmq: compression_type: "rar" (from FILE:9) is not allowed; allowed: one of gzip, zlib, snappy, lz4, zstd',
    'ringmq: raft_addr: "" is not allowed; allowed: HOST:PORT, as discovery.endpoints names other brokers'
  ])
})

t.test('a valid file, what other flags add to it, and what has no effect', async t => {
  const path = saved(t, 'discovery.endpoints: 127.0.0.1:7001\nperformance:\n  connection_pool_size: 100\n')
  t.match(await check(t, path, '--raft-addr', '127.0.0.1:7001'), {
    code: 0,
    stdout: `${path} is a valid configuration of a broker\n`,
    stderr:
      `ringmq: performance.connection_pool_size (from ${path}:3) is accepted but has no effect: each thread has one connection to every other broker\n`
  })
  t.match(await check(t, join(t.testdir(), 'none.yaml')), { code: 1, stderr: /cannot read the configuration/ })
})

t.test("a client's file", async t => {
  const path = saved(
    t,
    '{\n  "broker_addrs": ["localhost"],\n  "timeout": "soon",\n  "comand": { "type": "produce" }\n}\n',
    'client.json'
  )
  const { code, stderr } = await check(t, path)
  t.equal(code, 2)
  t.same(stderr.replaceAll(path, 'FILE').trim().split('\n').map(line => line.split('; allowed')[0]), [
    'ringmq: comand.type: unknown key in FILE:4; did you mean command.type?',
    'ringmq: timeout: "soon" (from FILE:3) is not allowed'
  ])
  const right = saved(t, '{ "timeout": "5s", "command": { "count": 5 } }', 'client.json')
  t.match(await check(t, right), { code: 0, stdout: `${right} is a valid configuration of a client\n` })
  const shown = await show(t, '--config', right)
  t.match(shown.get('timeout'), { value: 5000, unit: 'ms', from: `${right}:1` })
  t.match(shown.get('broker_addrs'), { value: ['127.0.0.1:9092'], from: 'default' })
  t.match(await runHere(t, ['config', 'show', '--config', right, '--threads', '2']), {
    code: 2,
    stderr: /^ringmq: --threads is a setting of brokers/
  })
})

t.test('show says where each value comes from, in a form that a file takes', async t => {
  const path = saved(t, 'bind_port: 1\nperformance:\n  write_cache_size: 33554432\nlog.flush_interval_ms: 90000\n')
  process.env.RINGMQ_LOG_FLUSH = 'os'
  t.teardown(() => {
    delete process.env.RINGMQ_LOG_FLUSH
  })
  const shown = await show(t, '--config', path, '--bind-port', '2', '--raft-check-quorum', 'no')
  t.equal(shown.size, settingNames.length)
  t.match(Object.fromEntries(shown), {
    bind_port: { value: 2, from: '--bind-port' },
    'raft.check_quorum': { value: false, from: '--raft-check-quorum' },
    'log.flush': { value: 'os', from: 'environment RINGMQ_LOG_FLUSH' },
    'performance.write_cache_size': { value: 2 ** 25, unit: 'B', from: `${path}:3` },
    threads: { value: 0, from: 'default' }
  })
  const { code, stdout } = await runHere(t, ['config', 'show', '--config', path])
  t.equal(code, 0)
  t.match(stdout, /│ performance\.write_cache_size +│ 32MiB +│ \S+:3 +│/)
  t.match(stdout, /│ log\.flush_interval_ms +│ 90s +│/)
  t.match(stdout, /│ log\.retention_ms +│ 7d +│ default, or remembered .* cluster defaults/s)
})

t.test("the image's folder holds the data, and the file names an empty one", async t => {
  const dir = t.testdir({ usual: { meta: { identity: '' } }, moved: { meta: { identity: '' } } })
  process.env.RINGMQ_DEFAULT_DATA_DIR = join(dir, 'usual')
  t.teardown(() => {
    delete process.env.RINGMQ_DEFAULT_DATA_DIR
  })
  const naming = async (dataDir: string): Promise<Output> => {
    writeFileSync(join(dir, 'broker.yaml'), `data_dir: ${dataDir}`)
    return await check(t, join(dir, 'broker.yaml'))
  }
  t.match(await naming(join(dir, 'empty')), { code: 2, stderr: /empty holds no data, but \S+usual does/ })
  for (const dataDir of [join(dir, 'moved'), join(dir, 'usual'), 'memory']) t.has(await naming(dataDir), { code: 0 })
})

t.test('the same file, however it is saved', async t => {
  const text =
    'node_id: "b-1"\ndata_dir: ./data\nlogging:\n  file: logs/b.log\n  max_age: 30\ndiscovery:\n  timeout: 5s\n'
  const json = JSON.stringify(
    { node_id: 'b-1', data_dir: './data', logging: { file: 'logs/b.log', max_age: 30 }, discovery: { timeout: '5s' } },
    undefined,
    '\t'
  )
  const forms: Record<string, string | Buffer> = {
    'as it is': text,
    'with a byte-order mark': `\ufeff${text}`,
    'on Windows': text.replaceAll('\n', '\r\n'),
    'on an old Mac': text.replaceAll('\n', '\r'),
    'in UTF-16': Buffer.from(`\ufeff${text}`, 'utf16le'),
    'without the last line end': text.trimEnd(),
    'with comments and empty lines': text.replaceAll('\n', ' # why\n\n'),
    'with a tab before comments': text.replaceAll('\n', '\t# why\n'),
    'with spaces at the ends': text.replaceAll('\n', '  \n'),
    'with single quotes': text.replaceAll('"', "'").replace('5s', "'5s'"),
    'with units written out': text.replace('5s', '5 s').replace('30', '30d'),
    'in milliseconds': text.replace('5s', '5000'),
    'with a document mark': `---\n${text}...\n`,
    'as JSON with tabs': json,
    'as JSON with comments': `// why\n${json.replace('{', '{\n  // and how')}`,
    'from a Markdown text': `\`\`\`yaml\n${text}\`\`\`\n`,
    'as JSON with dots':
      '{"node_id":"b-1","data_dir":"./data","logging.file":"logs/b.log","logging.max_age":"30","discovery.timeout":"5s"}'
  }
  for (const [form, content] of Object.entries(forms)) {
    const shown = await show(t, '--config', saved(t, content, form.includes('JSON') ? 'broker.json' : 'broker.yml'))
    const values = ['node_id', 'data_dir', 'logging.file', 'logging.max_age', 'discovery.timeout'].map(key =>
      shown.get(key)!.value
    )
    t.same(values, ['b-1', './data', 'logs/b.log', 30 * 86_400_000, 5000], form)
  }
  for (const empty of ['', '\n', '# nothing yet\n', '\ufeff', '{}', '---\n', 'raft:\n']) {
    t.match(await check(t, saved(t, empty)), { code: 0, stderr: '' }, JSON.stringify(empty))
  }
})

t.test('what cannot be meant as it is written is refused with the reason', async t => {
  const problems: Array<[text: string, stderr: RegExp]> = [
    [
      'raft:\n\trtt_millisecond: 5\n',
      /:2: not readable as YAML or JSON: .*; a line is indented with a tab: use spaces/
    ],
    ['raft:\n\trtt_millisecond: 5\n  heartbeat_rtt: 2\n', /a line is indented with a tab: use spaces/],
    ['{\n  "threads": 1, // one\n}', /\/\/ one: unknown key in \S+:2/],
    ['data_dir: "C:\\temp\\new"\n', /data_dir: .* write a Windows path in single quotes, or with \//],
    ['data_dir: "C:\\data"\n', /:1: not readable .*Windows path in single quotes/],
    ['bind_port: 1\nbind_port: 2\n', /:2: not readable .*the key appears twice/],
    [
      'log: {flush: os}\nlog.flush: always\n',
      /log\.flush: "always" \(from \S+:2\) contradicts "os" \(from \S+:1\); keep one of them/
    ],
    ['node_id: a\n---\nnode_id: b\n', /a second document begins/],
    ['bind_port:9092\n', /must hold keys and values/],
    ['a: &a {b: *a}\n', /unknown key/]
  ]
  for (const [text, stderr] of problems) t.match(await check(t, saved(t, text)), { code: 2, stderr }, text)
  for (const path of ["'C:\\temp\\new'", 'C:\\temp\\new', '"C:/temp/new"', '"C:\\\\temp\\\\new"']) {
    t.match(
      (await show(t, '--config', saved(t, `data_dir: ${path}\n`))).get('data_dir')!.value,
      /^C:[\\/]temp[\\/]new$/,
      path
    )
  }
  t.match(await check(t, saved(t, 'discovery.timeout: 5\nlog.flush_interval_ms: 5\nraft.rtt_millisecond: 50\n')), {
    code: 2,
    stderr: /^ringmq: discovery\.timeout \(from \S+:1\): 5 needs a unit; write 5s.*\n$/
  })
  t.match(await check(t, saved(t, '{ "timeout": 5 }')), {
    code: 2,
    stderr: /^ringmq: timeout \(from \S+:1\): 5 needs a unit; write 5s.*\n$/
  })
  const { code, stderr } = await check(t, saved(t, 'log_dir:\ndiscovery:\n  endpoints:\n  # - 127.0.0.1:7001\n'))
  t.equal(code, 0)
  t.match(stderr, /log_dir \(from \S+:1\) has no value, so its default is used\n.*discovery\.endpoints \(from \S+:3\)/)
})

t.test('show gives the default caches that a broker with these threads would use', async t => {
  const cacheOf = async (threads: string): Promise<unknown> =>
    (await show(t, '--threads', threads)).get('performance.write_cache_size')!.value
  t.same([await cacheOf('2'), await cacheOf('8')], [16 << 20, 32 << 20])
})

t.test('show gives the defaults that follow from memory_limit', async t => {
  const shown = await show(t, '--memory-limit', '512MiB')
  t.same(['memory_reserve', 'log.cleaner_memory'].map(key => shown.get(key)!.value), [96 << 20, 64 << 20])
})
