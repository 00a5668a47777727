/**
 * Translates Kafka's ACLs and quotas. Where RingMQ would read an ACL differently, the result allows less, not more.
 *
 * An ACL is dropped if it allows a host or topic that would match more than in Kafka. One that denies a range of
 * addresses, or a group of users that a plugin defines, denies all addresses or all users.
 */
import { type Acl, aclText, anyPrincipal, Permission, ResourceType, wildcard } from '../../../protocol/domain/acl.ts'
import { aclProblem } from '../../../security/acl-filter.ts'
import { adminPrincipal, adminUser, userNameProblem } from '../../../security/caller.ts'
import { canonicalAddress } from '../../../protocol/domain/ip-address.ts'
import { entityText, isEntityType, type Quota, quotaProblem } from '../../../security/quota.ts'
import { respelled } from '../../../security/subject-spelling.ts'
import { aclKey, nameLengthMax } from '../../../security/tables.ts'
import { type Note, valuesOf } from './moved-settings.ts'
import type { OnObstacle } from './obstacles.ts'
import type { Settings } from './settings.ts'
import type { KafkaState } from './state.ts'

export interface MovedSecurity {
  readonly securityMode: 'on' | 'off'
  readonly acls: readonly Acl[]
  readonly quotas: readonly Quota[]
}

/** An IPv6 address as Java writes it. Kafka compares hosts as texts, so no other spelling has ever matched. */
const javaIpv6 = /^(?!0:0:0:0:0:ffff:)((0|[1-9a-f][\da-f]{0,3})(:|$)){8}$/

export function movedSecurity (state: KafkaState, note: Note, onObstacle: OnObstacle): MovedSecurity {
  const { hasAuthorizer, hasLoggedIn, brokerSettings, acls, quotas, users } = state
  const isSecured = hasAuthorizer || hasLoggedIn || brokerSettings.some(asksForLogins)
  for (const [what, list] of Object.entries({ ACLs: acls, quotas, ...isSecured && { users } })) {
    if (list === undefined) note('this Kafka has no request to list these, so set them again if it has any', what)
  }
  for (const user of users?.filter(name => name !== adminUser) ?? []) {
    const problem = userNameProblem(user)
    if (problem !== undefined) note(`SCRAM users need new names and ACLs (${problem})`, user)
    else note('passwords do not move, so admin must create these SCRAM users again with "ringmq user add"', user)
  }
  if (isSecured) noteLogins(state, note)
  return {
    securityMode: isSecured ? 'on' : 'off',
    acls: movedAcls(state, note, onObstacle),
    quotas: quotas?.flatMap(quota => movedQuota(quota, note)) ?? []
  }
}

/** Looks at all listeners, because the import may have used an internal one that needs no login. */
function asksForLogins (settings: Settings): boolean {
  const pairs = (name: string): string[][] =>
    (settings[name]?.value ?? '').toUpperCase().split(',').map(item => item.trim().split(':'))
  const protocols = Object.fromEntries(pairs('listener.security.protocol.map'))
  return pairs('listeners').some(([name]) => {
    const clientAuth = settings[`listener.name.${name!.toLowerCase()}.ssl.client.auth`] ?? settings['ssl.client.auth']
    const protocol: string = protocols[name!] ?? name
    return protocol.startsWith('SASL') || (protocol === 'SSL' && clientAuth?.value === 'required')
  })
}

/** Returns the values that an operator has given a setting, for whole brokers or single listeners. */
function given ({ brokerSettings }: KafkaState, suffix: string): string[] {
  return brokerSettings.flatMap(settings => Object.entries(settings))
    .flatMap(([name, { value, source }]) => name.endsWith(suffix) && source !== 'default' ? value ?? [] : [])
}

const offers = (state: KafkaState, mechanism: string): boolean =>
  given(state, 'sasl.enabled.mechanisms').some(list => list.includes(mechanism))

const pluginsOf = ({ brokerSettings }: KafkaState): string[] =>
  ['authorizer.class.name', 'principal.builder.class'].flatMap(name => valuesOf(brokerSettings, name))
    .filter(name => !/^((org\.apache\.)?kafka\.|ringmq$|$)/.test(name))

function noteLogins (state: KafkaState, note: Note): void {
  const { hasAuthorizer, users, acls } = state
  if (hasAuthorizer) {
    // Kafka reveals neither value.
    note("Kafka's super.users do not move; name those that clients use in security.super_users")
    note('RingMQ has no allow.everyone.if.no.acl.found; clients that relied on it need ACLs')
  } else note('Kafka has logins but no ACLs; in RingMQ, every user but admin needs ACLs')
  if (users?.includes(adminUser) === true || acls?.some(({ principal }) => principal === adminPrincipal) === true) {
    note(
      "RingMQ's admin has its own password and bypasses all ACLs; a client that they should limit needs another name"
    )
  }
  if (offers(state, 'GSSAPI') || given(state, 'sasl.kerberos.service.name').length > 0) {
    note('RingMQ has no Kerberos; give its users other logins with the same names, so that their ACLs apply')
  }
  if (offers(state, 'PLAIN')) note('Kafka does not list the users of SASL/PLAIN; admin must create them again')
  if (offers(state, 'OAUTHBEARER')) note('the ACLs of OAuth users allow nothing until their listener has a token_name')
  const rules = given(state, 'ssl.principal.mapping.rules')
  if (rules.length === 0 && acls?.some(({ principal }) => principal.includes('=')) === true) rules.push('DEFAULT')
  for (const text of rules) {
    note('ACLs, including denials, may miss certificates unless security.principal_mapping_rules is set to', text)
  }
  for (const name of pluginsOf(state)) note('the rights, denials and user names that plugins define do not move', name)
}

function movedAcls (state: KafkaState, note: Note, onObstacle: OnObstacle): Acl[] {
  const { acls = [] } = state
  const [hasPlugins, hasTokens] = [pluginsOf(state).length > 0, offers(state, 'OAUTHBEARER')]
  const allowsAnyone = acls.some(acl => acl.permissionType === Permission.Allow && acl.principal === anyPrincipal)
  const moved = acls.flatMap(acl => acl.permissionType === Permission.Allow ? allowed(acl) : denied(acl))
  return [...new Map(moved.map(acl => [aclKey(acl), acl])).values()]

  function allowed (acl: Acl): Acl[] {
    const topic = acl.resourceType === ResourceType.Topic ? acl.resourceName : ''
    const wouldWiden = topic.startsWith(':') || (acl.host.includes(':') && !javaIpv6.test(acl.host))
    const problem = aclProblem(acl) ?? (wouldWiden ? 'it would allow more than in Kafka' : undefined)
    if (problem !== undefined) return dropped(acl, problem)
    if (!acl.principal.startsWith('User:') || acl.host.includes('/')) {
      note('ACLs for groups of users or ranges of addresses allow nothing in RingMQ', aclText(acl))
    }
    return [acl]
  }

  function denied (acl: Acl): Acl[] {
    if ([acl.resourceName, acl.principal, acl.host].some(({ length }) => length > nameLengthMax)) {
      onObstacle({
        cause: `an ACL cannot move, because ${aclProblem(acl)}`,
        names: [aclText(acl)],
        remedy: 'replace it'
      })
      return []
    }
    const problem = aclProblem(acl)
    // It concerns a resource or operation that RingMQ does not have.
    if (problem !== undefined) return dropped(acl, problem)
    const principal = hasPlugins && !acl.principal.startsWith('User:') ? anyPrincipal : acl.principal
    const host = acl.host.includes('/') ? wildcard : acl.host
    if (principal !== acl.principal || host !== acl.host) {
      note('RingMQ has no groups of users or ranges of addresses, so these ACLs will deny all of them', aclText(acl))
    }
    // A user whom RingMQ names differently would escape the denial, but keep what is allowed to anyone.
    const aliases = allowsAnyone && principal !== anyPrincipal
      ? [respelled(principal, []), hasTokens ? principal.replace(/^User:/, 'User:oauth:') : principal]
        .filter(alias => alias !== principal)
      : []
    for (const alias of aliases) note('denials are repeated for the names that RingMQ may give the same users', alias)
    return [principal, ...aliases].map(name => ({ ...acl, principal: name, host }))
  }

  function dropped (acl: Acl, problem: string): Acl[] {
    note(`an ACL does not move (${problem})`, aclText(acl))
    return []
  }
}

function movedQuota (quota: Quota, note: Note): Quota[] {
  const { ip } = quota.entity
  const address = typeof ip === 'string' ? canonicalAddress(ip) : null
  const entity = typeof address === 'string' ? { ip: address } : quota.entity
  const isKnown = address !== undefined && Object.keys(entity).every(isEntityType)
  const values = Object.entries(quota.values).filter(([name, value]) => {
    const problem = isKnown ? quotaProblem(entity, name, value) : 'it names no user, client id or IP address'
    const subject = isKnown ? entityText(entity) : JSON.stringify(entity)
    if (problem !== undefined) note(`the quota ${name} does not move (${problem})`, subject)
    return problem === undefined
  })
  return values.length === 0 ? [] : [{ entity, values: Object.fromEntries(values) }]
}
