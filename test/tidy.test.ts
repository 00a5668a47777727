/**
 * The tree's own rules: who may import whom, where each package and each source of chance lives, and what must not be
 * in any file.
 */
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { dirname, join, posix } from 'node:path'
import t from 'tap'

process.chdir(join(import.meta.dirname, '..'))

/**
 * The layers of src, by the names that the rules use. A file belongs to the layer with the longest folder that contains
 * it, so whoever may import `security/sasl` may not therefore import `security`, nor the reverse.
 */
const layerFolders: Readonly<Record<string, readonly string[]>> = {
  ...Object.fromEntries(
    [
      'base config actors client jobs cli',
      'protocol protocol/domain protocol/record',
      'security security/sasl',
      'runtime runtime/linux runtime/metrics',
      'storage/disk storage/log storage/pending storage/maintenance storage/objects storage/tiering',
      'replication/raft replication/replica',
      'net net/discovery',
      'backup',
      'broker broker/thread-balance broker/clock broker/credentials broker/monitor broker/watchdogs',
      'console console/ui console/schemas'
    ].flatMap(line => line.split(' ')).map(folder => [posix.basename(folder), [folder]])
  ),
  recovery: ['backup/restore', 'backup/salvage', 'backup/import', 'backup/outcomes']
}

/** The layers that a layer may import, besides itself. `broker`, `cli` and src/index.ts may import anything. */
const mayImport: Readonly<Record<string, readonly string[]>> = {
  base: [],
  domain: ['base'],
  config: ['base', 'domain'],
  record: ['base'],
  metrics: ['base'],
  runtime: ['base', 'metrics'],
  raft: ['base'],
  disk: ['base'],
  linux: ['base', 'metrics'],
  log: ['base', 'record', 'disk'],
  protocol: ['base', 'record'],
  replica: ['base', 'record', 'disk', 'log', 'raft', 'runtime'],
  pending: ['base', 'domain', 'record'],
  sasl: ['base'],
  security: ['base', 'domain', 'config', 'sasl'],
  actors: ['base', 'domain', 'config', 'record', 'metrics', 'log', 'raft', 'runtime', 'replica', 'pending', 'security'],
  net: ['base', 'domain', 'config', 'protocol', 'metrics', 'runtime', 'sasl', 'security'],
  discovery: ['base', 'domain', 'config', 'disk'],
  monitor: ['base', 'domain', 'config', 'metrics', 'disk'],
  clock: ['base', 'disk', 'pending'],
  watchdogs: ['base', 'domain', 'metrics', 'disk', 'runtime', 'replica'],
  'thread-balance': ['base', 'runtime'],
  maintenance: ['base', 'metrics', 'disk', 'log', 'runtime'],
  credentials: ['base', 'config', 'metrics', 'disk', 'sasl', 'security'],
  client: ['base', 'domain', 'config', 'record', 'protocol', 'sasl'],
  jobs: ['base', 'domain', 'config', 'client'],
  objects: ['base', 'domain', 'config', 'record', 'disk'],
  backup: ['base', 'domain', 'config', 'record', 'protocol', 'objects', 'client', 'security'],
  tiering: ['base', 'domain', 'record', 'metrics', 'disk', 'log', 'objects'],
  // It works on the files of stopped brokers, so it knows the formats of everything that they store.
  recovery: [
    ...['base', 'domain', 'config', 'record', 'protocol', 'disk', 'log', 'raft', 'replica', 'pending', 'security'],
    ...['actors', 'objects', 'backup', 'tiering', 'discovery']
  ],
  schemas: ['base', 'config', 'record', 'client'],
  // The page runs in a browser. Of the rest it knows only `pageMayImport`.
  ui: [],
  console: ['base', 'domain', 'record', 'protocol', 'sasl', 'security', 'client', 'jobs', 'schemas']
}
/** What actors say to the network and hear from brokers that join, as types and constants. */
const messageFile = /^src\/(actors\/[a-z/-]+\/messages|replication\/replica\/link-messages)\.ts$/
/** What Raft groups say to each other, and how that looks in a frame: the links between brokers carry it. */
const raftMessageFile = /^src\/replication\/raft\/(messages|wire)\.ts$/

/** `client.jobs()` is the only place where the client knows the job library. */
const clientJobs = { path: 'src/client/ringmq.ts', imports: ['src/jobs/client-queue.ts', 'src/jobs/job-queue.ts'] }

const versions = 'src/protocol/domain/versions.ts'
/** Files, or folders that end with a slash, which a layer may import although they lie outside its list above. */
const mayAlsoImport: Readonly<Record<string, readonly string[]>> = {
  protocol: [versions],
  metrics: [versions],
  replica: [versions],
  actors: ['src/storage/tiering/requests.ts'],
  clock: ['src/actors/controller/clock-exchange.ts'],
  watchdogs: ['src/actors/controller/fitness/messages.ts', 'src/net/kafka/fetch-reader.ts'],
  credentials: ['src/net/tls/', 'src/net/http/console/identity-provider.ts']
}

/** The page imports only the HTTP API's types, the encoding of paths and commands, and a few constants. */
const pageMayImport = (path: string, isType: boolean): boolean =>
  path === 'src/console/api/schemas/endpoint.ts' || path === 'src/protocol/domain/job-fields.ts' ||
  path === 'src/protocol/domain/delay-headers.ts' || path === 'src/base/text/shell.ts' ||
  path === 'src/protocol/domain/alert.ts' ||
  (isType && (path.startsWith('src/console/api/schemas/') || path === 'src/protocol/domain/series.ts'))

const protocols = ['src/net/kafka/', 'src/net/beanstalk/', 'src/net/http/']
/** All that a protocol may import of src/runtime. None of it can send a message: that takes the gateway. */
const runtimeForProtocols = [
  'Reply',
  'RequestBody',
  'Undeliverable',
  'undeliverable',
  'TimerId',
  'CreditWanted',
  'Mailbox',
  'ThreadLoad',
  'calmLoadMax',
  'calmSecondsMin'
]

const wiring = ['src/broker/', ...layerFolders.recovery!.map(folder => `src/${folder}/`)]
const coordinatedEntries = 'src/actors/coordinator/coordinated-entries.ts'
/** The partition's files, without the three parts that have folders of their own below. */
const partitionCore = globSync('src/actors/partition/**/*.ts').map(path => path.replaceAll('\\', '/'))
  .filter(path => !/^src\/actors\/partition\/(jobs|pending|share)\//.test(path))

/** Components with a folder of their own: only these places may import their files, messages apart. */
const visitors: Readonly<Record<string, readonly string[]>> = {
  'src/actors/controller/active/': ['src/actors/controller/controller.ts'],
  // Jobs build on the pending store, which knows nothing of them. The first folder that contains a file counts.
  'src/actors/partition/jobs/': [...partitionCore, ...wiring],
  'src/actors/partition/pending/': [...partitionCore, 'src/actors/partition/jobs/', ...wiring],
  'src/actors/partition/share/': [...partitionCore, ...wiring],
  'src/actors/partition/': wiring,
  'src/actors/coordinator/groups/': [coordinatedEntries, ...wiring],
  'src/actors/coordinator/transactions/': [coordinatedEntries, ...wiring],
  'src/actors/coordinator/': wiring,
  // What all kinds of partitions that take part in transactions have in common.
  'src/actors/common/participants/': [...partitionCore, 'src/actors/coordinator/groups/'],
  // Handlers of requests use what src/net/kafka/request-context.ts offers.
  'src/net/kafka/kafka-server.ts': ['src/broker/'],
  // So the protocols import neither each other nor the peers, and the gateway imports none of them.
  'src/net/kafka/': ['src/broker/'],
  'src/net/http/': ['src/broker/'],
  'src/net/beanstalk/': ['src/broker/'],
  'src/net/gateway/': [...protocols, 'src/broker/'],
  'src/net/peers/': ['src/broker/']
}

/**
 * The only places of each package and builtin: a file, or a folder that ends with a slash. Builtins that are not named
 * here may be used anywhere.
 */
const homes: Readonly<Record<string, readonly string[]>> = {
  piscina: ['src/runtime/threads/offload.ts'],
  comlink: ['src/runtime/threads/thread-control.ts'],
  '@msgpack/msgpack': ['src/base/encoding/msgpack.ts'],
  'lz4-napi': ['src/protocol/record/compression.ts'],
  snappy: ['src/protocol/record/compression.ts'],
  '@node-rs/crc32': ['src/base/encoding/crc32c.ts'],
  jose: ['src/net/login/tokens.ts'],
  'openid-client': ['src/net/http/console/identity-provider.ts'],
  pino: ['src/base/logging/logger.ts'],
  'prom-client': ['src/net/http/metrics-page.ts'],
  protobufjs: ['src/console/schemas/protobuf/descriptor.ts'],
  '@bufbuild/protobuf': ['src/console/schemas/protobuf/'],
  '@exodus/bytes': ['src/base/text/text-encoding.ts'],
  re2js: ['src/base/text/pattern.ts'],
  croner: ['src/base/timing/cron.ts', 'src/base/timing/bundled-croner.ts'],
  valibot: ['src/config/setting.ts', 'src/console/', 'src/console/schemas/registry.ts'],
  '@valibot/to-json-schema': ['src/console/api/openapi.ts'],
  '@hono/node-server': ['src/console/server.ts'],
  hono: ['src/console/'],
  yaml: ['src/config/config-file.ts'],
  preact: ['src/console/ui/'],
  'preact-iso': ['src/console/ui/main.tsx', 'src/console/ui/frame.tsx', 'src/console/ui/state/address.ts'],
  '@tanstack/virtual-core': ['src/console/ui/components/table.tsx'],
  uplot: ['src/console/ui/components/plot.tsx'],
  commander: ['src/cli/'],
  'string-width': ['src/cli/terminal/table.ts'],
  'cli-progress': ['src/cli/'],
  'csv-parse': ['src/cli/messages/exported-lines.ts'],
  '@peculiar/x509': ['src/cli/security/authority.ts'],
  'reflect-metadata': ['src/cli/security/authority.ts'],
  'node:zlib': ['src/protocol/record/compression.ts', 'src/base/logging/log-file.ts', 'src/storage/objects/objects.ts'],
  'node:fs': [
    'src/storage/disk/real-disk.ts',
    'src/storage/disk/real-file.ts',
    'src/base/package-version.ts',
    'src/base/host/bundled.ts',
    'src/storage/disk/descriptors.ts',
    'src/runtime/threads/thread-times.ts',
    'src/net/handle-check.ts',
    'src/net/read-ahead.ts',
    'src/runtime/linux/batch-policy.ts',
    'src/runtime/linux/bulk-sockets.ts',
    'src/runtime/linux/idle-cores.ts',
    'src/runtime/linux/memory-limits.ts',
    'src/runtime/linux/socket-copy.ts',
    'src/base/logging/log-file.ts',
    'src/base/logging/log-writer.ts',
    'src/config/home-path.ts',
    'src/config/script-mistakes.ts',
    'src/jobs/sqlite/',
    'src/storage/disk/sync-permission.ts',
    'src/cli/'
  ],
  'node:fs/promises': [
    'src/storage/objects/folder-store.ts',
    'src/console/ui-files.ts',
    'src/config/setting-file.ts',
    'src/broker/credentials/read-security-files.ts',
    'src/storage/disk/folder-lock.ts',
    'src/storage/disk/private-folder.ts',
    'src/base/logging/log-file.ts'
  ],
  '@aws-sdk/client-s3': [
    'src/storage/objects/s3-client.ts',
    'src/storage/objects/s3-place.ts',
    'src/storage/objects/s3-store.ts'
  ],
  ioredis: ['src/jobs/redis/link.ts'],
  '@opentelemetry/api': ['src/client/tracing/spans.ts'],
  mysql2: ['src/jobs/mysql/connection.ts'],
  'node:sqlite': ['src/jobs/sqlite/file.ts', 'src/storage/disk/file-lock.ts'],
  'node:net': [
    'src/base/destination.ts',
    'src/net/',
    'src/client/cluster/connection.ts',
    'src/client/cluster/host-names.ts',
    'src/client/security/',
    'src/console/',
    'src/cli/bench/beanstalk.ts',
    'src/cli/bench/saturate-load.ts',
    'src/cli/ip-address.ts',
    'src/cli/terminal/input.ts',
    'src/storage/disk/folder-lock.ts'
  ],
  'node:crypto': [
    'src/cli/security/',
    'src/storage/objects/objects.ts',
    'src/storage/objects/s3-store.ts',
    'src/base/prng.ts',
    'src/protocol/domain/schedules/run-trace.ts',
    'src/cli/profiles/java-key-store.ts',
    'src/net/tls/',
    'src/net/peers/link-security.ts',
    'src/broker/credentials/tls-identity.ts',
    'src/broker/credentials/token-keys-reloader.ts',
    'src/broker/credentials/tls-state.ts',
    'src/broker/credentials/tls-trust.ts',
    'src/security/sasl/scram-keys.ts',
    'src/net/kafka/requests/own-token.ts',
    'src/protocol/domain/cut-steps.ts',
    'src/broker/monitor/post.ts',
    'src/jobs/broker/broker-tokens.ts',
    'src/jobs/mysql/debounces.ts',
    'src/jobs/schedules/rows.ts',
    'src/storage/disk/folder-lock.ts',
    'src/net/discovery/membership.ts'
  ],
  'node:ffi': ['src/runtime/linux/ffi.ts'],
  'node:worker_threads': ['src/runtime/', 'src/storage/disk/busy-paths.ts'],
  'node:child_process': ['src/net/http/console/console-process.ts', 'src/cli/bench/scaling/'],
  'node:http': [
    'src/storage/objects/s3-client.ts',
    'src/base/http-exchange.ts',
    'src/broker/monitor/post.ts',
    'src/net/http/',
    'src/console/',
    'src/console/schemas/registry-client.ts',
    'src/net/discovery/etcd-client.ts'
  ],
  'node:diagnostics_channel': ['src/client/tracing/diagnostics.ts'],
  'node:dgram': []
}
/** The same for what needs no import. */
const words: ReadonlyArray<[pattern: RegExp, homes: readonly string[]]> = [
  [/\bDate\.now\b|\bnew Date\(\)|\bperformance\.now\b/, ['src/base/clock.ts', 'src/console/ui/state/clock.ts']],
  [/\bMath\.random\b|\bcrypto\.(randomUUID|getRandomValues)\b/, ['src/base/prng.ts']],
  [/\bimport\.meta\b/, ['src/base/package-files.ts', 'src/base/load-package.ts', 'src/console/ui/text/root.ts']],
  // Bundlers cannot follow `loadPackage`, so it is only for native or optional packages, and for the broker's own.
  [/\bloadPackage(<.*>)?\('(?!lz4-napi|snappy|@node-rs\/crc32|@opentelemetry\/api)/, [
    'src/base/timing/cron.ts',
    'src/base/text/pattern.ts',
    'src/config/config-file.ts',
    'src/storage/objects/',
    'src/backup/'
  ]],
  // Inside `AbortSignal.any`, Node.js 22.15 can collect such a signal before it fires. Use `timeoutSignal`.
  [/\bAbortSignal\.timeout\b/, ['src/console/ui/']],
  // Node.js 22 lacks these, but its types do not show that.
  [/\b(Async)?DisposableStack\b|\bSuppressedError\b/, []],
  // A private interface of Node.js needs a check and a fallback: see src/base/private-interfaces.ts.
  [/(\.|\{ )_(?!handleAdd\b)[a-z]|\bgetOwnPropertySymbols\b|\bprocess\.binding\b/, [
    'src/net/socket-internals.ts',
    'src/runtime/linux/chain-limits.ts',
    'src/protocol/record/codecs/zlib-handle.ts',
    'src/client/attempts/followers.ts',
    'src/console/ui/'
  ]],
  [/\bAtomics\.\w/, ['src/runtime/', 'src/storage/disk/busy-paths.ts']]
]

/** Read by the outside world: nobody in src imports them. */
const entries = [
  'src/index.ts',
  'src/jobs/index.ts',
  'src/cli/main.ts',
  'src/console/main.ts',
  'src/console/ui/main.tsx',
  'src/broker/reactor-thread.ts',
  'src/broker/archive/archive-job.ts',
  'src/storage/maintenance/scan-job.ts',
  'src/storage/maintenance/cleaner-job.ts',
  'src/runtime/threads/offload-entry.ts',
  'src/cli/bench/scaling/keeper.ts',
  'src/cli/bench/load-thread.ts'
]
/** Parts of the product that tests drive and the daemon does not: the faults of disks, the clocks of simulations. */
const testSupport: ReadonlySet<string> = new Set<string>([])

const linesMax = 1000
const columnsMax = 120
const looseFilesMax = 45
const sources = globSync('src/**/*.{ts,tsx}').map(path => path.replaceAll('\\', '/')).sort()
const text = new Map(sources.map(path => [path, readFileSync(path, 'utf8')]))

interface Import {
  readonly line: number
  readonly target: string
  /** The names between the braces, or `*` for a whole module. */
  readonly names: readonly string[]
  /** Types are gone when the program runs; what is imported late is loaded by who needs it. */
  readonly isType: boolean
  readonly isLate: boolean
}

function importsOf (path: string): Import[] {
  const pattern =
    /(?:^|\n)(?:import|export)\b[^'"`;]*?\bfrom\s*'([^']+)'|(?:^|\n)import\s*'([^']+)'|\bimport\(\s*'([^']+)'(?: as string)?\s*\)/g
  const content = withoutComments(text.get(path)!)
  return [...content.matchAll(pattern)].map(match => ({
    line: content.slice(0, match.index + match[0].length).split('\n').length,
    target: match[1] ?? match[2] ?? match[3]!,
    names: /^\s*\w+ (?:type )?\{([^}]*)\}/.exec(match[0])?.[1]!.replace(/\btype |\bas \w+/g, '').match(/\w+/g) ?? ['*'],
    isType: /^\s*(import|export) type\b/.test(match[0]),
    isLate: match[1] === undefined && match[2] === undefined
  }))
}

/** Comments are blanked out, so that lines keep their numbers. */
function withoutComments (source: string): string {
  return source.replace(/\/\*[\s\S]*?\*\//g, comment => comment.replace(/[^\n]/g, ' ')).replace(/(^|\s)\/\/.*$/gm, '$1')
}

const layersByFolder = Object.entries(layerFolders)
  .flatMap(([layer, folders]) => folders.map(folder => ({ layer, folder: `src/${folder}/` })))
  .sort((a, b) => b.folder.length - a.folder.length)
const layerOf = (path: string): string | undefined =>
  layersByFolder.find(({ folder }) => path.startsWith(folder))?.layer
/** A folder does not include the other layers inside it. */
const isAt = (path: string, places: readonly string[]): boolean =>
  places.some(place =>
    place.endsWith('/') ? path.startsWith(place) && layerOf(path) === layerOf(place) : path === place
  )
const packageOf = (target: string): string => target.split('/').slice(0, target.startsWith('@') ? 2 : 1).join('/')
const resolved = (path: string, target: string): string => posix.normalize(posix.join(dirname(path), target))

t.test('src has fifteen folders and its entry point', async t => {
  t.equal(
    readdirSync('src').sort().join(' '),
    'actors backup base broker cli client config console index.ts jobs net protocol replication runtime security storage'
  )
  t.same(sources.filter(path => layerOf(path) === undefined), ['src/index.ts'], 'each other file has its layer')
})

t.test('every import follows the table', async t => {
  t.ok(sources.length > 10)
  for (const path of sources) {
    const layer = layerOf(path) ?? ''
    for (const { line, target, isType } of importsOf(path)) {
      if (!target.startsWith('.')) continue
      const found = resolved(path, target)
      if (!existsSync(found)) t.fail(`${path}:${line} imports ${target}, which is not there (imports end with .ts)`)
      if (path === 'src/index.ts' || layer === 'broker' || layer === 'cli') continue
      const to = layerOf(found)
      const allowed = to === layer || (to !== undefined && mayImport[layer]?.includes(to)) ||
        (layer === 'net' && (messageFile.test(found) || raftMessageFile.test(found))) ||
        (layer === 'ui' && pageMayImport(found, isType)) ||
        (layer === 'discovery' && messageFile.test(found)) ||
        isAt(found, mayAlsoImport[layer] ?? []) ||
        (path === clientJobs.path && clientJobs.imports.includes(found))
      if (!allowed) {
        t.fail(
          `${path}:${line} imports ${found}; the layer ${layer} may import ${mayImport[layer]?.join(', ') || 'nothing'}`
        )
      }
    }
  }
})

t.test('the components of a folder do not import each other', async t => {
  const components = Object.entries(visitors)
  for (const [component] of components) t.ok(sources.some(path => path.startsWith(component)), `${component} is there`)
  for (const path of sources) {
    for (const { line, target } of importsOf(path)) {
      const found = target.startsWith('.') ? resolved(path, target) : target
      const [component, allowed] = components.find(([component]) => found.startsWith(component)) ?? []
      if (component === undefined || path.startsWith(component) || messageFile.test(found)) continue
      if (isAt(found, mayAlsoImport[layerOf(path) ?? ''] ?? [])) continue
      if (!isAt(path, allowed!)) t.fail(`${path}:${line} imports ${found}; of others only ${allowed!.join(', ')} may`)
    }
  }
})

t.test('protocols reach the actors only through the gateway', async t => {
  for (const path of sources.filter(path => isAt(path, protocols))) {
    for (const { line, target, names } of importsOf(path)) {
      if (layerOf(resolved(path, target)) !== 'runtime') continue
      for (const name of names) {
        if (!runtimeForProtocols.includes(name)) {
          t.fail(`${path}:${line} imports ${name} of the runtime; use the gateway`)
        }
      }
    }
  }
})

t.test('every package and builtin stays in its home', async t => {
  const manifest = JSON.parse(readFileSync('package.json', 'utf8')) as Record<
    'dependencies' | 'peerDependencies' | 'devDependencies',
    Record<string, string>
  >
  const dependencies = { ...manifest.dependencies, ...manifest.peerDependencies }
  // These are peers of @peculiar/x509, which Yarn and `npm --legacy-peer-deps` install only if we depend on them.
  const used = new Set(['@peculiar/asn1-schema', 'asn1js'])
  for (const path of sources) {
    for (const { line, target } of importsOf(path)) {
      if (target.startsWith('.')) continue
      const name = isBuiltin(target) ? target : packageOf(target)
      used.add(name)
      if (isBuiltin(target) && !target.startsWith('node:')) {
        t.fail(`${path}:${line} imports ${target}; write node:${target}`)
      }
      // The page's packages are bundled, so users do not install them.
      const isPage = layerOf(path) === 'ui'
      if (isPage && isBuiltin(target)) t.fail(`${path}:${line} imports ${target}, which no browser has`)
      if (!isBuiltin(target) && (isPage ? manifest.devDependencies : dependencies)[name] === undefined) {
        t.fail(`${path}:${line} imports ${name}, which is no dependency of package.json`)
      }
      const places = homes[name]
      if (places === undefined && !isBuiltin(target)) {
        t.fail(`${path}:${line} imports ${name}, which has no home in this test's list`)
      }
      if (places !== undefined && !isAt(path, places)) {
        t.fail(`${path}:${line} imports ${name}, whose home is ${places.join(', ') || 'nowhere'}`)
      }
    }
    const code = withoutComments(text.get(path)!)
    for (const [pattern, places] of words) {
      const match = isAt(path, places) ? null : pattern.exec(code)
      if (match !== null) {
        t.fail(
          `${path}:${code.slice(0, match.index).split('\n').length} uses ${match[0]}, whose home is ${
            places.join(', ')
          }`
        )
      }
    }
  }
  for (const name of Object.keys(dependencies)) t.ok(used.has(name), `dependency ${name} is used`)
})

/** Modules and packages that are loaded with these files, late imports apart; each with who imports it first. */
function loadedWith (paths: readonly string[]): Map<string, string> {
  const reached = new Map(paths.map(path => [path, 'the start']))
  for (const path of reached.keys()) {
    if (!text.has(path)) continue
    for (const { line, target, isType, isLate } of importsOf(path)) {
      const found = target.startsWith('.') ? resolved(path, target) : isBuiltin(target) ? target : packageOf(target)
      if (!isType && !isLate && !reached.has(found)) reached.set(found, `${path}:${line}`)
    }
  }
  return reached
}

t.test('a broker loads nothing that only clients use', async t => {
  const loaded = loadedWith(['src/cli/program.ts', 'src/broker/broker.ts', 'src/broker/reactor-thread.ts'])
  for (const name of ['src/client/cluster/cluster.ts', 'croner', 'cli-progress', 'string-width']) {
    t.equal(loaded.get(name), undefined, name)
  }
  t.same([...loaded.keys()].filter(path => path.startsWith('src/jobs/')), [], 'the job library is apart')
  t.same([...loaded.keys()].filter(path => path.startsWith('src/console/schemas/')), [])
  t.ok(loaded.size > 100)
})

t.test('the job library loads no package but croner, and nothing that speaks to brokers', async t => {
  const loaded = [...loadedWith(['src/jobs/index.ts']).keys()]
  t.same(loaded.filter(name => !name.startsWith('src/') && !isBuiltin(name)), ['croner'])
  t.same(
    loaded.filter(name => isAt(name, ['src/protocol/', 'src/protocol/record/', 'src/client/cluster/connection.ts'])),
    []
  )
})

t.test('the SDK and the job library import only the packages that ringmq-client declares', async t => {
  const reached = new Set(['src/client/index.ts', 'src/jobs/index.ts'])
  for (const path of reached) {
    for (const { target } of text.has(path) ? importsOf(path) : []) {
      if (!isBuiltin(target)) reached.add(target.startsWith('.') ? resolved(path, target) : packageOf(target))
    }
  }
  const lists = readFileSync('scripts/pack-client.mjs', 'utf8').match(/^const (required|optional) = .*/gm)!
  t.same([...reached].filter(name => !text.has(name)).sort(), lists.join().match(/(?<=')[\w@/-]+(?=')/g)!.sort())
})

t.test("the SDK and the console do not load the broker's codecs, which use a private interface", async t => {
  const users = sources.filter(path => isAt(path, ['src/client/', 'src/jobs/', 'src/console/']))
  t.equal(loadedWith(users).get('src/protocol/record/codecs/zlib-handle.ts'), undefined)
})

t.test('a client command loads only what it needs, so that it answers at once', async t => {
  const commands = sources.filter(path =>
    /^src\/cli\/(\w+\/)?\w+-commands?\.ts$/.test(path) && path !== 'src/cli/broker/broker-command.ts'
  )
  t.ok(commands.length >= 4)
  const loaded = loadedWith(['src/cli/program.ts', 'src/client/cluster/cluster.ts', ...commands])
  const packages = [...loaded].filter(([name]) => !name.startsWith('src/') && !isBuiltin(name))
  const cheap = ['@exodus/bytes', 'commander', 'valibot', 'string-width', 'lz4-napi', 'snappy', '@node-rs/crc32']
  t.same(packages.filter(([name]) => !cheap.includes(name)), [], 'packages beyond those that load within milliseconds')
  t.equal(loaded.get('src/protocol/apis.ts'), undefined, 'of the APIs those that the commands use')
})

t.test('no files import each other in a circle', async t => {
  const circles: string[] = []
  const visited = new Set<string>()
  // Imports of types and late imports count, too: they tie two files together for a reader.
  const visit = (path: string, importers: readonly string[]): void => {
    if (importers.includes(path)) circles.push([...importers.slice(importers.indexOf(path)), path].join(' -> '))
    if (visited.has(path) || !text.has(path)) return
    visited.add(path)
    for (const { target } of importsOf(path)) {
      if (target.startsWith('.')) visit(resolved(path, target), [...importers, path])
    }
  }
  for (const path of sources) visit(path, [])
  t.same(circles, [])
})

t.test('no source file is unused', async t => {
  const reached = new Set<string>()
  const waiting = [...entries.filter(path => text.has(path)), ...testSupport]
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (reached.has(path) || !text.has(path)) continue
    reached.add(path)
    for (const { target } of importsOf(path)) if (target.startsWith('.')) waiting.push(resolved(path, target))
  }
  for (const path of sources) t.ok(reached.has(path), `${path} is used`)
})

t.test('property tests share the settings in test/support/properties.ts', async t => {
  const own = globSync('test/**/*.ts').filter(path =>
    path !== 'test/support/properties.ts' && / from 'fast-check'$/m.test(readFileSync(path, 'utf8'))
  )
  t.same(own, [])
})

t.test('a test file changes an object of src only through `override`, which restores it', async t => {
  const bare = globSync('test/**/*.test.ts').flatMap(path => {
    const code = readFileSync(path, 'utf8')
    const imports = Array.from(code.matchAll(/^import \{([^}]*)\} from '[./]+\/src\//gm), ([, names]) => names)
    const imported = new Set(imports.join().match(/\b[a-z]\w*/g))
    const changes = code.matchAll(/(?:^|=>) *(\w+)\.\w+ [-+*/]?= |\bObject\.assign\((\w+),/gm)
    return Array.from(changes, ([, assigned, merged]) => assigned ?? merged!)
      .filter(name => imported.has(name)).map(name => `${path} changes ${name}`)
  })
  t.same(bare, [])
})

// The formatter leaves comments and strings as they are.
t.test('no line of a source file is too wide', async t => {
  const wide = sources.flatMap(path =>
    text.get(path)!.split('\n').flatMap((line, index) => line.length > columnsMax ? [`${path}:${index + 1}`] : [])
  )
  t.same(wide, [])
})

t.test('no source file is too long', async t => {
  for (const path of [...sources, ...globSync('scripts/*.ts')]) {
    const lines = readFileSync(path, 'utf8').split('\n').length - 1
    t.ok(lines <= linesMax, `${path} has ${lines} lines, at most ${linesMax}`)
  }
})

t.test('no folder is crowded, apart from the list of APIs', async t => {
  const crowded = [...Map.groupBy(sources, dirname)].filter(([, files]) => files.length > looseFilesMax)
  t.same(crowded.map(([folder]) => folder), ['src/protocol/apis'])
})

t.test('no file holds what belongs to one machine or to later', async t => {
  const banned: ReadonlyArray<[pattern: RegExp, what: string]> = [
    [/(?<![\w.])\/(home|Users)\/[a-z]\w*\/|(?<![\w.])\/root\/\w/, "a path of somebody's home"],
    [/registry\.npmjs\.org|"resolved":/, 'the address of a registry'],
    [new RegExp(`\\b(${'TO'}${'DO'}|${'FIX'}${'ME'})\\b`), 'a reminder']
  ]
  for (const path of trackedFiles()) {
    if (!existsSync(path) || /\.(png|jpg|bin|gz|woff2?)$/.test(path)) continue
    const content = readFileSync(path, 'utf8')
    for (const [pattern, what] of banned) {
      const match = path === 'test/tidy.test.ts' ? null : pattern.exec(content)
      if (match !== null) {
        t.fail(`${path}:${content.slice(0, match.index).split('\n').length} holds ${what}: ${match[0]}`)
      }
    }
  }
})

/** What git has or would take; without git (an unpacked archive) everything but what was installed or made. */
function trackedFiles (): string[] {
  try {
    return execFileSync('git', ['ls-files', '--cached', '--others', '--exclude-standard'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore']
    }).split('\n').filter(path => path !== '')
  } catch {
    return globSync('**/*', {
      exclude: ['node_modules', 'dist', 'data', '.tap', '.peers', 'bench/out'],
      withFileTypes: true
    }).filter(entry => entry.isFile()).map(entry => join(entry.parentPath, entry.name))
  }
}
