/** The settings for security, and the policy of each listener under each mode. */
import t from 'tap'
import { brokerConfig, ConfigError, loadConfig, settingFlag } from '../../src/config/config.ts'
import { type ListenerConfig, listenersOf } from '../../src/config/listeners.ts'

type Options = Parameters<typeof brokerConfig>[0]

const on = { securityMode: 'on', securityDir: 'certs' }
const oauth = { oauthIssuer: 'issuer', oauthAudience: 'ringmq', oauthJwksUrl: 'https://issuer.example/keys' }
const bind = '127.0.0.1:9093'
const scram = ['SCRAM-SHA-256', 'SCRAM-SHA-512']

const listeners = (options: Options): ListenerConfig[] => listenersOf(brokerConfig(options))
const second = (entry: object, options: Options = on): ListenerConfig =>
  listeners({ ...options, listeners: [{ name: 'second', bind, ...entry }] })[1]!

function problemOf (load: () => unknown): string {
  try {
    load()
  } catch (error) {
    if (error instanceof ConfigError) return error.message
    throw error
  }
  return 'accepted'
}

t.test('the mode sets the policy of the default listeners', async t => {
  const policies = (options: Options): string[] =>
    listeners(options).map(({ name, tls, login, mechanisms, certificate }) =>
      [name, tls, login, ...mechanisms, ...certificate ? ['certificate'] : []].join(' ')
    )
  t.same(policies({}), ['default off none', 'default-jobs off none'])
  t.same(policies({ securityDir: 'certs' }), ['default optional none', 'default-jobs optional none'])
  t.same(policies({ ...on, securityMode: 'migrate' }), [
    'default expected expected SCRAM-SHA-256 SCRAM-SHA-512 PLAIN',
    'default-jobs expected expected certificate'
  ])
  t.same(policies({ ...on, ...oauth }), ['default required required SCRAM-SHA-256 SCRAM-SHA-512 PLAIN OAUTHBEARER'])
  t.equal(policies({ ...on, jobsPort: 11300 })[1], 'default-jobs required required certificate')
})

t.test('an entry opts out only of what it names', async t => {
  t.match(second({}), { tls: 'required', login: 'required', certificate: false })
  t.match(second({ tls: 'off' }), { tls: 'off', login: 'required' })
  t.same(second({ tls: 'off' }, { ...on, ...oauth }).mechanisms, scram, 'no credential travels in the clear by default')
  t.same(second({ tls: 'off', auth: 'plain' }).mechanisms, ['PLAIN'])
  t.match(second({ principal: 'User:prometheus' }), { tls: 'required', login: 'none', principal: 'User:prometheus' })
  t.match(second({ auth: 'none' }), { login: 'none', principal: 'User:ANONYMOUS' })
  t.same(second({ auth: ['certificate'] }).mechanisms, [])
  t.match(second({ auth: 'certificate' }, { securityDir: 'certs' }), { login: 'none', certificate: false })
  const [first] = listeners({ ...on, bindPort: 1234, listeners: [{ name: 'default', auth: 'certificate' }] })
  t.match(first, { bind: { port: 1234 }, certificate: true })
  t.same(
    listeners({ listeners: [{ name: 'work', protocol: 'jobs', bind: '127.0.0.1:11300' }] }).map(({ name }) => name),
    ['default', 'work'],
    'a listener for jobs replaces the default port'
  )
})

t.test('files, variables and flags give the same listeners', async t => {
  const text =
    '\uFEFFlisteners:\r\n  - name: inside\r\n    bind: "[::1]:0"\r\n    tls: off\r\n    proxies: [10.0.0.0/8]\r\n'
  const inline = '[{name: inside, bind: "[::1]:0", tls: off, proxies: 10.0.0.0/8}]'
  const { config } = loadConfig({ file: { name: 'broker.yaml', text } })
  t.match(listenersOf(config)[1], { name: 'inside', bind: { host: '::1', port: 0 }, proxies: ['10.0.0.0/8'] })
  t.same(listenersOf(loadConfig({ environment: { RINGMQ_LISTENERS: inline } }).config), listenersOf(config))
  t.same(listenersOf(loadConfig({ flags: { listeners: inline } }).config), listenersOf(config))
  t.same(brokerConfig(config), config, 'a validated configuration passes through unchanged')
})

t.test('the mode has a short flag, and both of its variables are read', async t => {
  const modeOf = (environment: Record<string, string>): string =>
    loadConfig({ environment: { RINGMQ_SECURITY_DIR: 'certs', ...environment } }).config.securityMode
  t.equal(settingFlag('securityMode'), '--security')
  t.equal(modeOf({ RINGMQ_SECURITY: 'on' }), 'on')
  t.equal(modeOf({ RINGMQ_SECURITY_MODE: 'on' }), 'on')
  t.match(problemOf(() => modeOf({ RINGMQ_SECURITY: 'on', RINGMQ_SECURITY_MODE: 'off' })), /contradicts/)
  t.match(problemOf(() => modeOf({ RINGMQ_SECURITY: '' })), /is not allowed/, 'an empty variable does not mean off')
})

t.test('principals may contain commas, and etcd may have TLS', async t => {
  t.same(brokerConfig({ securitySuperUsers: 'User:CN=a,O=b; User:c' }).securitySuperUsers, ['User:CN=a,O=b', 'User:c'])
  t.same(
    brokerConfig({ discoveryType: 'etcd', raftAddr: 'a:1', discoveryEndpoints: 'HTTPS://Etcd:2379/,http://b:2379' })
      .discoveryEndpoints,
    ['https://etcd:2379', 'b:2379']
  )
})

t.test('mistakes stop the start, and name the remedy', async t => {
  const entry = (fields: object): Options => ({ ...on, listeners: [{ name: 'x', bind, ...fields }] })
  const mistakes: Array<[Options, RegExp]> = [
    [{ securityMode: 'on' }, /security\.dir is missing.*ringmq security init/],
    [{ securitySuperUsers: 'alice' }, /such as User:alice/],
    [{ securitySuperUsers: 'User:*' }, /such as User:alice/],
    [{ ...oauth, oauthAudience: '' }, /security\.oauth\.audience is missing/],
    [{ ...oauth, oauthJwksUrl: 'http://issuer.example/keys' }, /an https:\/\/ address/],
    [{ etcdUser: 'ringmq' }, /discovery\.etcd\.password_file is missing/],
    [{ raftAddr: 'a:1', discoveryEndpoints: 'https://a:1' }, /only for etcd/],
    [{ listeners: 'PLAINTEXT://:9092' }, /a list of at most 16 entries/],
    [{ listeners: [{ name: 'x', bind, tls: 'required' }] }, /TLS needs the certificate in security\.dir/],
    [entry({ tsl: 'off' }), /listeners\[0\]\.tsl: unknown key/],
    [entry({ tls: null }), /listeners\[0\]\.tls: null is not allowed/],
    [entry({ name: undefined }), /listeners\[0\]\.name/],
    [entry({ bind: undefined }), /bind is missing/],
    [entry({ bind: '0.0.0.0:9092' }), /has the same port/],
    [{ listeners: [{ name: 'x', bind }, { name: 'y', bind }] }, /^listener y: .* has the same port/],
    [{ listeners: [{ name: 'x', bind }, { name: 'x', bind: 'a:1' }] }, /two entries have this name/],
    [entry({ name: 'default' }), /remove protocol, bind/],
    [entry({ auth: 'plain', principal: 'User:a' }), /remove auth or principal/],
    [entry({ auth: 'none,plain' }), /none beside other values/],
    [entry({ auth: 'oauthbearer' }), /needs the settings security\.oauth/],
    [entry({ protocol: 'jobs', auth: 'plain' }), /cannot use SASL/],
    [entry({ protocol: 'jobs', tls: 'off' }), /client certificates need TLS/],
    [entry({ thread_port: 9100 }), /needs the setting thread_addresses/],
    [entry({ proxies: '10.0.0.0/33' }), /such as 10\.0\.0\.0\/8/],
    [entry({ proxies: 'proxy.example' }), /an IP address/]
  ]
  for (const [options, expected] of mistakes) t.match(problemOf(() => brokerConfig(options)), expected)
  const file = { name: 'broker.yaml', text: 'listeners: &a [{name: *a}]' }
  t.match(problemOf(() => loadConfig({ file })), /^listeners: the value .* is not allowed/)
})

t.test('an error does not repeat the password in an address', async t => {
  for (
    const options of [{ discoveryEndpoints: 'https://a:planted@etcd:2379' }, { oauthJwksUrl: 'https://a:planted@b/' }]
  ) {
    const problem = problemOf(() => brokerConfig(options))
    t.match(problem, 'https://***@')
    t.notMatch(problem, 'planted')
  }
})

t.test('other machines get the console only with a login, or if the settings say so', async t => {
  const open = { bind: '0.0.0.0:9093' }
  const scraped = { protocol: 'http', principal: 'User:scraper' } as const
  for (
    const [entry, options, expected] of [
      [{}, {}, 'all'],
      [open, {}, 'monitoring'],
      [open, { httpConsole: 'on' }, 'all'],
      [{ ...open, http: 'all' }, {}, 'all'],
      [open, on, 'all'],
      [open, { ...on, securityMode: 'migrate' }, 'logged-in'],
      [{ ...open, auth: 'none' }, on, 'monitoring'],
      [{ ...open, principal: 'User:scraper' }, on, 'monitoring'],
      [scraped, on, 'monitoring'],
      [{ ...open, ...scraped }, { ...on, securityMode: 'migrate', httpConsole: 'on' }, 'monitoring'],
      [{ ...scraped, http: 'all' }, on, 'all'],
      [{ http: 'monitoring' }, { httpConsole: 'on' }, 'monitoring'],
      [{ http: 'all' }, { httpConsole: 'off' }, 'monitoring']
    ] as const
  ) {
    t.equal(second(entry, options).http, expected, JSON.stringify([entry, options]))
  }
  t.equal(listeners({ bindAddr: '0.0.0.0' })[0]!.http, 'monitoring')
  t.match(problemOf(() => brokerConfig({ httpHosts: 'https://mq.example.com' })), /a host name with an optional port/)
})

t.test('without a mode, no port is open to other machines, and no setting pretends to secure one', async t => {
  const cases: Array<[Options, RegExp]> = [
    [{ bindAddr: '0.0.0.0' }, /reaches 0\.0\.0\.0:9092, 0\.0\.0\.0:11300 /],
    [{ bindAddr: 'mq.example' }, /reaches mq\.example:9092/],
    [{ raftAddr: '192.0.2.1:7001' }, /reaches 192\.0\.2\.1:7001 /],
    ...['kafka', 'jobs', 'http'].map((protocol): [Options, RegExp] => [
      { listeners: [{ name: 'outside', protocol, bind: '[::]:9093' }] },
      /reaches \[::]:9093 /
    ]),
    [{ securityDir: 'certs' }, /despite security\.dir\./],
    [{ securitySuperUsers: 'User:anna' }, /despite security\.super_users\./],
    [oauth, /despite security\.oauth\.issuer, /],
    [{ listeners: [{ name: 'default', auth: 'plain' }] }, /despite listener default\./]
  ]
  const outcomeOf = (flags: Options = {}): string => problemOf(() => loadConfig({ flags }))
  for (const [flags, expected] of cases) {
    t.match(outcomeOf(flags), expected)
    t.match(outcomeOf(flags), /--security on.*--security off/)
    t.equal(outcomeOf({ ...flags, securityMode: 'off' }), 'accepted')
    t.equal(outcomeOf({ ...flags, ...on }), 'accepted')
  }
  t.equal(outcomeOf({ bindAddr: '::1', raftAddr: 'localhost:7001', securityDir: '' }), 'accepted')
})
