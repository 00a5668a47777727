/**
 * Defines the options of each item in the `listeners` setting, and combines them with `security.mode` into that
 * listener's policy. `bind_port` and `jobs_port` define two listeners that need not appear in the list.
 */
import { hostname } from 'node:os'
import { valueWithoutSecrets } from '../base/text/secrets.ts'
import { type HostPort, isLoopback, isWildcard, parseAddress, parseBindAddress } from '../base/address.ts'
import { suggestion } from '../base/text/nearest.ts'
import { defaultJobsListenerName, defaultListenerName } from './listener-names.ts'
import {
  advertisedAddress,
  bindAddress,
  checkValues,
  ConfigError,
  type Given,
  integer,
  listOf,
  network,
  nodeName,
  oneOf,
  orEmpty,
  principal,
  setting,
  shownKey,
  text,
  type Values
} from './setting.ts'
import { subjectRules } from './subject-rules.ts'

export type SecurityMode = 'off' | 'migrate' | 'on'

const scramMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
const saslMechanisms = [...scramMechanisms, 'PLAIN', 'OAUTHBEARER'] as const
export type ListenerMechanism = typeof saslMechanisms[number]

/** An entry of the setting `listeners`, with the keys of a configuration file. */
export interface ListenerEntry {
  /** The listener's name, the same on all brokers. Use the name `default` to configure the listener on `bind_port`. */
  readonly name: string
  /** The protocol that clients speak on this listener. Default: `kafka`, which also serves HTTP. */
  readonly protocol?: 'kafka' | 'jobs' | 'http'
  /** `HOST:PORT` on which the broker listens. Port 0 chooses a free one. */
  readonly bind?: string
  /** `HOST:PORT` that clients connect to, if it differs from `bind`. */
  readonly advertised?: string
  /** With `thread_addresses`, the first thread's port. By default, threads get no own ports on this listener. */
  readonly thread_port?: number
  /**
   * Whether to use TLS. If `security.mode` is `on`, the default is `required`. If it is `migrate`, plaintext is by
   * default accepted but reported. Otherwise the default is `optional` if `security.dir` is set, and `off` if not.
   */
  readonly tls?: 'required' | 'optional' | 'off'
  /** How clients may log in: any of the SASL mechanisms and `certificate`, or `none` for anonymous clients. */
  readonly auth?: string | readonly string[]
  /** The principal of all clients of this listener, which then do not log in. */
  readonly principal?: string
  /**
   * Which part of a client certificate names the user. `subject`, the default, uses the certificate's subject. `cn`
   * takes its common name to be the name of a local user.
   */
  readonly certificate_name?: 'subject' | 'cn'
  /** Maps certificate subjects to user names. Default: `security.principal_mapping_rules`. */
  readonly principal_mapping_rules?: string
  /** The OAuth token claim to use as a local user name. Default: none, so the principal is `User:oauth:SUBJECT`. */
  readonly token_name?: string
  /**
   * `monitoring` limits HTTP to `/health`, `/metrics` and `/cluster/status`. That is the default for an `http` listener
   * with a `principal`; others follow `http.console`.
   */
  readonly http?: 'all' | 'monitoring'
  /** IP addresses or networks whose connections must begin with a PROXY v2 header. */
  readonly proxies?: string | readonly string[]
}

/** A listener with its defaults and the security mode applied. It is plain data. */
export interface ListenerConfig {
  readonly name: string
  readonly protocol: 'kafka' | 'jobs' | 'http'
  /** The address to listen on. Port 0 lets the operating system choose a free port. */
  readonly bind: HostPort
  /** The address that clients are told to connect to. An empty host or port 0 means the bound host or port. */
  readonly advertised: HostPort
  /** The first of the per-thread ports: 0 if the broker chooses it, undefined if this listener has no such ports. */
  readonly threadPort: number | undefined
  /** Whether the per-thread addresses of all brokers are hidden from the clients of this listener. */
  readonly hidesThreads?: boolean
  /** The TLS policy. In security mode `migrate`, `expected` allows but reports plaintext that mode `on` rejects. */
  readonly tls: 'required' | 'expected' | 'optional' | 'off'
  /**
   * Whether clients must log in. With `expected`, used in security mode `migrate`, a client that does not log in is
   * accepted as anonymous and reported. With `none`, every client acts as {@link principal}.
   */
  readonly login: 'required' | 'expected' | 'none'
  /** The principal of a client that does not log in, where that is accepted. */
  readonly principal: string
  /** The SASL mechanisms offered. PLAIN or SCRAM also enables HTTP Basic, and OAUTHBEARER enables HTTP Bearer. */
  readonly mechanisms: readonly ListenerMechanism[]
  /** Whether the broker asks for a client certificate, and accepts a verified one as a login. */
  readonly certificate: boolean
  readonly certificateName: 'subject' | 'cn'
  /** The rules that map client certificate subjects to user names, if any apply. */
  readonly mappingRules?: string
  /** The OAuth token claim whose value is used as a local user name, if one is configured. */
  readonly tokenName: string | undefined
  /** Who may use the web console. `logged-in` keeps out the anonymous clients that security mode `migrate` admits. */
  readonly http: 'all' | 'logged-in' | 'monitoring'
  /** The IP addresses or networks, such as `10.0.0.0/8`, whose connections must begin with a PROXY v2 header. */
  readonly proxies: readonly string[]
}

/** The broker settings that listeners depend on. */
export interface ListenerSettings {
  readonly listeners: readonly ListenerEntry[]
  readonly bindAddr: string
  readonly bindPort: number
  readonly advertisedAddr: string
  readonly advertisedPort: number
  readonly threadAddresses: boolean
  readonly threadPort: number
  readonly jobsPort: number
  readonly raftAddr: string
  readonly securityMode: SecurityMode
  readonly securityDir: string
  readonly securityMappingRules: string
  readonly oauthIssuer: string
  readonly httpConsole: 'auto' | 'on' | 'off'
}

const fields = {
  name: setting('name', '', nodeName, ''),
  protocol: setting('protocol', 'kafka', oneOf('kafka', 'jobs', 'http'), ''),
  bind: setting('bind', '', orEmpty(bindAddress), ''),
  advertised: setting('advertised', '', advertisedAddress, ''),
  thread_port: setting('thread_port', '', orEmpty(integer(0, 65535)), ''),
  tls: setting('tls', '', oneOf('', 'required', 'optional', 'off'), ''),
  auth: setting(
    'auth',
    '',
    listOf(oneOf('scram-sha-256', 'scram-sha-512', 'plain', 'oauthbearer', 'certificate', 'none')),
    ''
  ),
  principal: setting('principal', '', orEmpty(principal), ''),
  certificate_name: setting('certificate_name', 'subject', oneOf('subject', 'cn'), ''),
  principal_mapping_rules: setting('principal_mapping_rules', '', text('rules, or empty'), ''),
  token_name: setting('token_name', '', text('the name of a claim, or empty'), ''),
  http: setting('http', '', oneOf('', 'all', 'monitoring'), ''),
  proxies: setting('proxies', '', listOf(network), '')
} as const satisfies Record<keyof ListenerEntry, unknown>
type Fields = Values<typeof fields>
export { fields as listenerFields }

/**
 * Returns all listeners, beginning with `default`.
 * @throws ConfigError  names each invalid field and its allowed values
 */
export function listenersOf (settings: ListenerSettings): ListenerConfig[] {
  const { bindAddr: host, bindPort, jobsPort } = settings
  const problems: string[] = []
  const read = (entry: ListenerEntry, index = 0): Fields => readEntry(entry, index, problems)
  const entries = settings.listeners.map(read)
  if (problems.length === 0) problems.push(...entries.flatMap(entry => contradictions(entry, entries, settings)))
  problems.push(...rulesProblems('security.principal_mapping_rules', settings.securityMappingRules))
  if (problems.length > 0) throw new ConfigError(problems)
  const first = entries.find(({ name }) => name === defaultListenerName) ?? read({ name: defaultListenerName })
  const nowhere = { host: '', port: 0 }
  return [
    {
      ...policyOf(first, settings),
      bind: { host, port: bindPort },
      advertised: { host: settings.advertisedAddr, port: settings.advertisedPort },
      threadPort: settings.threadAddresses ? settings.threadPort : undefined
    },
    ...entries.filter(entry => entry !== first).map(entry => ({
      ...policyOf(entry, settings),
      bind: parseBindAddress(entry.bind)!,
      advertised: parseAddress(entry.advertised) ?? nowhere,
      threadPort: entry.thread_port === '' ? undefined : entry.thread_port
    })),
    ...jobsPort === 0 ? [] : [{
      ...policyOf(read({ name: defaultJobsListenerName, protocol: 'jobs' }), settings),
      bind: { host, port: jobsPort },
      advertised: nowhere,
      threadPort: undefined
    }]
  ]
}

function readEntry (entry: ListenerEntry, index: number, problems: string[]): Fields {
  const given = new Map<string, Given>()
  const place = (key: string): string => `listeners[${index}].${key}`
  for (const [key, value] of Object.entries({ ...entry, name: entry.name ?? '' })) {
    if (!Object.hasOwn(fields, key)) {
      problems.push(`${place(shownKey(key))}: unknown key${suggestion(key, Object.keys(fields))}`)
    } else if (value !== undefined) given.set(key, { value, from: 'listeners', typed: place(key) })
  }
  return checkValues(fields, given, problems)
}

/** Returns an error message for each listener option that conflicts with another option, listener or setting. */
function contradictions (entry: Fields, entries: readonly Fields[], settings: ListenerSettings): string[] {
  const { name, protocol, bind, advertised, thread_port: threadPort, tls, auth, principal } = entry
  const isDefault = name === defaultListenerName
  const byCertificate = auth.includes('certificate') || (protocol === 'jobs' && auth.length === 0 && principal === '')
  const portOf = (address: string): number | undefined => parseAddress(address)?.port
  const otherPorts = [
    settings.bindPort,
    portOf(settings.raftAddr),
    ...entries.slice(0, entries.indexOf(entry)).map(other => portOf(other.bind))
  ]
  const rules: Array<[isBroken: boolean, remedy: string]> = [
    [entries.find(other => other.name === name) !== entry, 'two entries have this name; rename one'],
    [name === defaultJobsListenerName, 'this is the name of the listener on jobs_port; choose another'],
    [
      isDefault && (protocol !== 'kafka' || bind !== '' || advertised !== '' || threadPort !== ''),
      'it serves Kafka clients at the addresses of bind_addr, bind_port, advertised_addr, advertised_port and ' +
      'thread_port; remove protocol, bind, advertised and thread_port from the entry'
    ],
    [
      portOf(bind) !== undefined && otherPorts.includes(portOf(bind)),
      'bind_port, raft_addr or another listener has the same port; choose another'
    ],
    [!isDefault && bind === '', 'bind is missing; give it HOST:PORT'],
    [
      protocol !== 'kafka' && (advertised !== '' || threadPort !== ''),
      'only Kafka clients are told addresses; remove advertised and thread_port'
    ],
    [threadPort !== '' && !settings.threadAddresses, 'thread_port needs the setting thread_addresses'],
    [tls !== '' && tls !== 'off' && settings.securityDir === '', 'TLS needs the certificate in security.dir'],
    [principal !== '' && auth.length > 0, 'clients with a fixed principal do not log in; remove auth or principal'],
    [auth.includes('none') && auth.length > 1, 'auth has none beside other values; keep one or the other'],
    [
      protocol === 'jobs' && auth.some(way => way !== 'certificate' && way !== 'none'),
      'beanstalkd clients cannot use SASL; use auth: certificate, or a fixed principal'
    ],
    [
      byCertificate && tls === 'off' && settings.securityMode !== 'off',
      'client certificates need TLS; remove tls: off, or give the listener a fixed principal'
    ],
    [
      entry.certificate_name === 'cn' && entry.principal_mapping_rules !== '',
      'certificate_name and principal_mapping_rules both name the user; remove one'
    ],
    [auth.includes('oauthbearer') && settings.oauthIssuer === '', 'OAUTHBEARER needs the settings security.oauth.*']
  ]
  return rules.filter(([isBroken]) => isBroken).map(([, remedy]) => `listener ${name}: ${remedy}`)
    .concat(rulesProblems(`listener ${name}: principal_mapping_rules`, entry.principal_mapping_rules))
}

function rulesProblems (place: string, rules: string): string[] {
  try {
    if (rules !== '') subjectRules(rules)
    return []
  } catch (error) {
    // The message quotes a part of the rules.
    return [`${place}: ${valueWithoutSecrets(rules) === rules ? (error as Error).message : 'these are no rules'}`]
  }
}

function policyOf (
  entry: Fields,
  { securityMode: mode, securityDir, securityMappingRules, oauthIssuer, bindAddr, httpConsole }: ListenerSettings
): Omit<ListenerConfig, 'bind' | 'advertised' | 'threadPort'> {
  const { name, protocol, auth, proxies } = entry
  const demand = mode === 'on' ? 'required' : 'expected'
  const tls = entry.tls !== '' ? entry.tls : mode !== 'off' ? demand : securityDir === '' ? 'off' : 'optional'
  const login = mode === 'off' || entry.principal !== '' || auth.includes('none') ? 'none' : demand
  // PLAIN and OAUTHBEARER send the secret itself, so if TLS is set to off or optional, the default is SCRAM only.
  const usual = entry.tls === 'off' || entry.tls === 'optional'
    ? scramMechanisms
    : saslMechanisms.filter(mechanism => mechanism !== 'OAUTHBEARER' || oauthIssuer !== '')
  const chosen = saslMechanisms.filter(mechanism => auth.some(way => way.toUpperCase() === mechanism))
  const mappingRules = entry.principal_mapping_rules || securityMappingRules
  return {
    name,
    protocol,
    tls,
    login,
    principal: mode === 'off' || entry.principal === '' ? 'User:ANONYMOUS' : entry.principal,
    mechanisms: login === 'none' || protocol === 'jobs' ? [] : auth.length === 0 ? usual : chosen,
    certificate: login !== 'none' && (protocol === 'jobs' || auth.includes('certificate')),
    certificateName: entry.certificate_name,
    ...mappingRules === '' || entry.certificate_name === 'cn' ? {} : { mappingRules },
    tokenName: entry.token_name === '' ? undefined : entry.token_name,
    http: httpOf(entry, login, parseBindAddress(entry.bind)?.host ?? bindAddr, httpConsole),
    proxies
  }
}

/**
 * Decides who may use the web console on a listener. By default it needs a login or a loopback address, so that a port
 * opened to other machines for `/metrics` does not also let them delete topics over HTTP.
 */
function httpOf (
  { protocol, principal, http }: Fields,
  login: ListenerConfig['login'],
  host: string,
  wanted: ListenerSettings['httpConsole']
): ListenerConfig['http'] {
  if (wanted === 'off' || protocol === 'jobs') return 'monitoring'
  if (http !== '') return http
  if (protocol === 'http' && principal !== '') return 'monitoring'
  if (wanted === 'on' || login === 'required' || isLoopback(host)) return 'all'
  return login === 'expected' ? 'logged-in' : 'monitoring'
}

/** Returns the host to which the clients of a listener are told to connect. */
export const advertisedHost = ({ bind, advertised }: ListenerConfig): string =>
  advertised.host !== '' ? advertised.host : isWildcard(bind.host) ? hostname() : bind.host
