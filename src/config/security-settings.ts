/** The broker settings for listeners, TLS, logins and rights, and the checks of how they fit together. */
import { parseText } from './config-file.ts'
import { listenersMax } from './listener-names.ts'
import type { ListenerEntry } from './listeners.ts'
import {
  duration,
  entries,
  httpsUrl,
  listOf,
  oneOf,
  orEmpty,
  orUnlimited,
  path,
  principal,
  publicUrl,
  type Setting,
  setting,
  text,
  type Values
} from './setting.ts'

const file = path('a file, or empty')

export const securitySettings = {
  securityMode: setting(
    'security.mode',
    'off',
    oneOf('off', 'migrate', 'on'),
    '`on` requires TLS and a login, and denies what no ACL allows; ' +
      '`migrate` also accepts plaintext and anonymous clients, and logs what `on` would deny. ' +
      'It must be set if the broker listens beyond the loopback address, or has another `security.*` setting',
    { short: 'security', shownDefault: 'unset, which is like off' }
  ),
  securityDir: setting(
    'security.dir',
    '',
    path('a folder, or empty'),
    'Folder with the certificates and secrets of this broker, as `ringmq security init` writes it'
  ),
  securitySuperUsers: setting(
    'security.super_users',
    '',
    listOf(principal, ';'),
    'Principals besides `User:admin` that bypass ACLs'
  ),
  securityMappingRules: setting(
    'security.principal_mapping_rules',
    '',
    text('rules, or empty'),
    "Rules that map certificate subjects to user names, as in Kafka's `ssl.principal.mapping.rules`"
  ),
  securityLinks: setting(
    'security.links',
    'tls',
    oneOf('tls', 'mixed', 'plain'),
    'How secured brokers connect to each other. Use `mixed` while you switch between `plain` and `tls`. ' +
      'With `plain` or `mixed`, or in mode `migrate`, anyone who reaches `raft_addr` can act as a broker'
  ),
  securityReauthMs: setting(
    'security.reauth',
    -1,
    orUnlimited(duration(1000)),
    'Time after which a SASL client must authenticate again on its connection'
  ),
  oauthIssuer: setting(
    'security.oauth.issuer',
    '',
    text('a text, or empty'),
    'The `iss` claim that a token must have; empty: no OAUTHBEARER'
  ),
  oauthAudience: setting(
    'security.oauth.audience',
    '',
    text('a text, or empty'),
    'The `aud` claim that a token must have'
  ),
  oauthJwksUrl: setting(
    'security.oauth.jwks_url',
    '',
    orEmpty(httpsUrl),
    'Address of the public keys with which the issuer signs tokens'
  ),
  oauthCaFile: setting(
    'security.oauth.ca_file',
    '',
    file,
    'CA certificates (PEM) for requests to the issuer; empty: those that Node.js trusts'
  ),
  oauthClientId: setting(
    'security.oauth.client_id',
    '',
    text('a text, or empty'),
    "The console's client id at the issuer, for sign-in by OpenID Connect; empty: no such sign-in"
  ),
  oauthClientSecretFile: setting(
    'security.oauth.client_secret_file',
    '',
    file,
    'File with the secret of `security.oauth.client_id`; empty: a public client'
  ),
  oauthScopes: setting(
    'security.oauth.scopes',
    'openid profile email',
    text('names with spaces between them'),
    "The scopes that the console's sign-in asks for"
  ),
  httpPublicUrl: setting(
    'http.public_url',
    '',
    orEmpty(publicUrl),
    "Address under which browsers reach the brokers, with the proxy's path prefix; sign-in and links in alerts use it"
  ),
  httpLoginMs: setting('http.login_time', '8h', duration(1000), 'Time for which a login to the console lasts'),
  listeners: setting(
    'listeners',
    '',
    { ...entries<ListenerEntry>(listenersMax, parseText), place: 'address' },
    'Further ports, each with its own protocol, advertised address, TLS and logins'
  ),
  etcdCaFile: setting(
    'discovery.etcd.ca_file',
    '',
    file,
    'CA certificates (PEM) for `https://` endpoints of etcd; empty: those that Node.js trusts'
  ),
  etcdCertFile: setting('discovery.etcd.cert_file', '', file, 'Client certificate (PEM) that the broker shows to etcd'),
  etcdKeyFile: setting('discovery.etcd.key_file', '', file, 'Private key (PEM) of `discovery.etcd.cert_file`'),
  etcdUser: setting('discovery.etcd.user', '', text('a name, or empty'), 'User as which the broker logs in to etcd'),
  etcdPasswordFile: setting('discovery.etcd.password_file', '', file, 'File with the password of `discovery.etcd.user`')
} as const satisfies Record<string, Setting>

type SecurityConfig = Values<typeof securitySettings>

/** Groups of settings that work only together: if one in a group is set, all the others must be set too. */
const groups: ReadonlyArray<ReadonlyArray<keyof SecurityConfig>> = [
  ['oauthIssuer', 'oauthAudience', 'oauthJwksUrl'],
  ['etcdCertFile', 'etcdKeyFile'],
  ['etcdUser', 'etcdPasswordFile']
]

/** Pairs of settings in which the first requires the second, although the second also works alone. */
const needs = [
  ['oauthClientId', 'oauthIssuer'],
  ['oauthClientId', 'httpPublicUrl'],
  ['oauthClientSecretFile', 'oauthClientId']
] as const

/** Returns an error message for each setting that is missing although another setting requires it. */
export function missingSecuritySettings (config: SecurityConfig): string[] {
  const problems = groups.flatMap(group => {
    const given = group.find(name => config[name] !== '')
    return given === undefined
      ? []
      : group.filter(name => config[name] === '').map(name =>
        `${securitySettings[name].key} is missing; ${securitySettings[given].key} needs it`
      )
  })
  for (const [given, name] of needs) {
    if (config[given] === '' || config[name] !== '') continue
    problems.push(`${securitySettings[name].key} is missing; ${securitySettings[given].key} needs it`)
  }
  if (config.securityMode !== 'off' && config.securityDir === '') {
    problems.push(
      `security.dir is missing; security.mode ${config.securityMode} needs it. ` +
        'Run "ringmq security init DIR HOST", then add --security-dir DIR/broker'
    )
  }
  return problems
}
