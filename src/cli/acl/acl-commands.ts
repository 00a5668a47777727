/** Implements `acl grant`, `revoke`, `list` and `why`. */
import { anyPrincipal, clusterResource, Operation, ResourceType, wildcard } from '../../protocol/domain/acl.ts'
import { type AclFilter, decodeAcl, encodeAcl, whyIneffective } from '../../client/admin/acls.ts'
import { SecurityAdmin } from '../../client/admin/security-admin.ts'
import { requestExtension } from '../../client/cluster/extension-apis.ts'
import { check, ignoreDenial } from '../../client/errors/broker-error.ts'
import { explainAccess } from '../../protocol/apis/explain-access.ts'
import type { Session } from '../client-session.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { identify, securityFeature } from '../security/own-apis.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { noteUnknownUser } from '../user/unknown-user.ts'
import {
  type AclFlags,
  aclsIn,
  flagsOf,
  hostIn,
  keyOf,
  looksLikePrefix,
  patternsIn,
  principalIn,
  requirePrincipal,
  resourceOf,
  type WholeAcl
} from './acl-flags.ts'
import { allTubes, overlappingIds, type Pattern, sharedAcls } from './roles.ts'

export async function grant ({ cluster }: Session, flags: AclFlags): Promise<void> {
  const principal = requirePrincipal(flags)
  const acls = aclsIn(flags, principal)
  for (const acl of acls) encodeAcl(acl)
  if (flags.dryRun === true) return printChange(flags, 'would create', acls)
  const admin = new SecurityAdmin(cluster)
  if (flags.force !== true && acls.some(({ resourceType }) => resourceType === 'TransactionalId')) {
    // Without the right to list ACLs, the change below fails and names its own right.
    const [other] = overlappingIds(acls, await list(admin, {}).catch(ignoreDenial) ?? [])
    if (other !== undefined) {
      throw new CliError(
        `${other.principal} has the transactional ids ${other.resourceName}*, which overlap with these, so one user ` +
          "could abort the other's transactions; rename the group or the user, or accept it with --force",
        exitCode.rejected
      )
    }
  }
  await admin.createAcls(acls, { force: flags.force })
  printChange(flags, 'created', acls)
  if (flags.force !== true) await noteUnknownUser(admin, principal.slice(principal.indexOf(':') + 1))
}

async function revokeIneffective ({ cluster }: Session, flags: AclFlags): Promise<void> {
  const { user, all, role, operation, deny, host, dryRun } = flags
  if ((user ?? all ?? role ?? operation ?? deny ?? host) !== undefined || patternsIn(flags).length > 0) {
    throw usageError('--ineffective removes every ACL that matches nothing, so it takes no other selection')
  }
  const admin = new SecurityAdmin(cluster)
  const found = (await list(admin, {})).filter(acl => whyIneffective(acl) !== undefined)
  if (found.length === 0) throw notFoundError('there is no ACL that matches nothing')
  if (dryRun !== true) { for (const acl of found) await admin.deleteAcls(acl) }
  printChange(flags, dryRun === true ? 'would remove' : 'removed', found)
}

export async function revoke (session: Session, flags: AclFlags): Promise<void> {
  if (flags.ineffective === true) return await revokeIneffective(session, flags)
  const { cluster, config } = session
  const principal = requirePrincipal(flags)
  const { all, role, operation, deny, host, dryRun } = flags
  if (all === true && ((role ?? operation ?? deny ?? host) !== undefined || patternsIn(flags).length > 0)) {
    throw usageError('--all removes every ACL of the user, so it takes no other selection')
  }
  const named = all === true ? undefined : aclsIn(flags, principal)
  const admin = new SecurityAdmin(cluster)
  const held = await list(admin, { principal })
  const namedKeys = new Set((named ?? held).map(keyOf))
  const left = held.filter(acl => acl.permission === 'allow' && !namedKeys.has(keyOf(acl)))
  const keptKeys = new Set(role === undefined ? [] : sharedAcls(named!, left).map(keyOf))
  const removed = held.filter(acl => namedKeys.has(keyOf(acl)) && !keptKeys.has(keyOf(acl)))
  if (removed.length > 0) {
    if (dryRun !== true) {
      for (const filter of all === true ? [{ principal }] : removed) await admin.deleteAcls(filter)
    }
    printChange(flags, dryRun === true ? 'would remove' : 'removed', removed)
  }
  for (const acl of held.filter(acl => keptKeys.has(keyOf(acl)))) {
    printNote(
      `note: ${acl.operation} on ${resourceAsText(acl)} stays, because another role of the user may need it; ` +
        `to remove it: ${commandLine(`acl revoke ${flagsOf(acl)}`, config)}`
    )
  }
  // The upgrade to feature level 19 has made two ACLs of each that was granted on all topics.
  const forTubes = removed.filter(acl => acl.resourceType === 'Topic' && acl.resourceName === wildcard)
    .map(acl => keyOf({ ...acl, ...allTubes }))
  for (const acl of held.filter(acl => forTubes.includes(keyOf(acl)) && !removed.includes(acl))) {
    const command = commandLine(`acl revoke ${flagsOf(acl)}`, config)
    printNote(`note: ${acl.operation} on all tubes is an ACL of its own, and stays; to remove it: ${command}`)
  }
  if (removed.length > 0) return
  const command = commandLine(`acl list --user ${shellWord(flags.user!)}`, config)
  throw notFoundError(`no ACL of ${principal} was removed; see ${command}`)
}

function printChange (flags: AclFlags, verb: string, acls: readonly WholeAcl[]): void {
  printResult(flags, `${verb} ${plural(acls.length, 'ACL')}`)
  if (flags.json === true) printJson(sorted(acls))
  else console.log(aclsAsText(acls))
}

const list = async (admin: SecurityAdmin, filter: AclFilter): Promise<WholeAcl[]> =>
  await admin.listAcls(filter) as WholeAcl[]

/** Lists what applies to a user or a resource, which includes the ACLs for all users and those for prefixes. */
export async function listAcls ({ cluster, config }: Session, flags: AclFlags): Promise<void> {
  const admin = new SecurityAdmin(cluster)
  const principal = principalIn(flags)
  const filters = patternsIn(flags).map((pattern): AclFilter => ({ ...pattern, patternType: 'match' }))
  const found = new Map<string, WholeAcl>()
  for (const filter of filters.length > 0 ? filters : [{}]) {
    for (const acl of await list(admin, filter)) {
      if ([principal ?? acl.principal, anyPrincipal].includes(acl.principal)) found.set(keyOf(acl), acl)
    }
  }
  const acls = [...found.values()]
  if (flags.json === true) printJson(sorted(acls).map(acl => ({ ...acl, ineffective: whyIneffective(acl) })))
  else if (acls.length > 0) console.log(aclsAsText(acls))
  else if (principal !== undefined || filters.length > 0) printLine('no ACL applies')
  else printLine(`no ACLs yet; grant a role with: ${commandLine('acl grant --user NAME --role ROLE', config)}`)
  if (acls.some(acl => whyIneffective(acl) !== undefined)) {
    printNote(`note: to remove all ACLs that match nothing, run: ${commandLine('acl revoke --ineffective', config)}`)
  }
}

function isOneTopic (acl: WholeAcl): boolean {
  const { kind, name } = resourceOf(acl)
  return kind === 'topic' && !name.endsWith(wildcard)
}

/** Asks a broker for its decision on each operation, and fails if it denies any. */
export async function why ({ cluster, config }: Session, flags: AclFlags): Promise<void> {
  const asked = principalIn(flags)
  const me = await identify(cluster)
  const principal = asked ?? me.principal
  // Most users may not change ACLs, so a suggested fix includes the caller's profile only for a super user.
  const remedy = (words: string): string =>
    me.isSuperUser ? `: ${commandLine(words, config)}` : `, an administrator runs: ${commandLine(words)}`
  const host = hostIn(flags) ?? null
  const explain = async ({ operation, resourceType, resourceName }: WholeAcl) => {
    const request = {
      principal: asked ?? null,
      host,
      resourceType: ResourceType[resourceType],
      resourceName,
      operation: Operation[operation]
    }
    const response = await requestExtension(await cluster.any(), explainAccess, request, securityFeature)
    check(response.errorCode, response.errorMessage, { cluster: 'Describe' })
    return response
  }
  /** A send creates a missing topic, which needs Create on that topic or on the cluster. */
  const noteMissingTopic = async (write: WholeAcl): Promise<void> => {
    const create: WholeAcl = { ...write, operation: 'Create' }
    // The caller may lack the right to see whether the topic exists.
    const found = await cluster.existingTopics([write.resourceName]).catch(() => undefined)
    if (found?.length !== 0 || (await explain(create)).isAllowed) return
    if ((await explain({ ...create, resourceType: 'Cluster', resourceName: clusterResource })).isAllowed) return
    printNote(
      `note: topic ${write.resourceName} does not exist, and ${principal} may not create it, so a send fails; ` +
        `to create it${remedy(`topic create ${shellWord(write.resourceName, '--topic')}`)}`
    )
  }
  const decisions = []
  const writes: WholeAcl[] = []
  for (const acl of aclsIn(flags, principal)) {
    const { operation, resourceType, resourceName } = acl
    const response = await explain(acl)
    const { isAllowed, isSuperUser, isEnforced, acls: [deciding] } = response
    const by = deciding === undefined ? null : decodeAcl(deciding) as WholeAcl
    const question = { principal, host: response.host, operation, resourceType, resourceName }
    decisions.push({ ...question, isAllowed, isSuperUser, isEnforced, acl: by })
    if (isEnforced && operation === 'Write' && isOneTopic(acl)) writes.push(acl)
    if (flags.json === true) continue
    printLine(
      `${isAllowed ? 'allowed' : 'denied'}: ${operation} on ${
        resourceAsText(acl)
      } for ${principal} from ${response.host}`
    )
    if (isSuperUser) printLine('  no ACL restricts a super user')
    else if (by?.permission === 'allow') printLine(`  by the ACL: ${flagsOf(by)}`)
    else if (by !== null) {
      printLine(`  a denial overrides all grants; to remove it${remedy(`acl revoke ${flagsOf(by)}`)}`)
    } else printLine(`  no ACL allows it; to add one${remedy(`acl grant ${flagsOf({ ...acl, host: wildcard })}`)}`)
  }
  if (flags.json === true) printJson(decisions)
  for (const acl of writes) await noteMissingTopic(acl)
  const denied = decisions.filter(({ isAllowed }) => !isAllowed)
  if (denied.length === 0) return
  const tolerated = denied[0]!.isEnforced ? '' : '; in the mode migrate, the broker only logs that'
  throw new CliError(`${denied.length} of ${plural(decisions.length, 'operation')} denied${tolerated}`, exitCode.denied)
}

function resourceAsText (pattern: Pattern): string {
  const { kind, name } = resourceOf(pattern)
  return `${kind} ${name}${looksLikePrefix(pattern) ? ' (literal)' : ''}`.trimEnd()
}

const sorted = (acls: readonly WholeAcl[]): WholeAcl[] => acls.toSorted((a, b) => keyOf(a) < keyOf(b) ? -1 : 1)

/** Formats ACLs as a table. ACLs that differ only in their operation are printed on one line. */
function aclsAsText (acls: readonly WholeAcl[]): string {
  const table = new Table(['principal', 'permission', 'operations', 'resource', 'from host'])
  const rowOf = (acl: WholeAcl): string => `${keyOf({ ...acl, operation: 'All' })} ${whyIneffective(acl)}`
  for (const alike of Map.groupBy(sorted(acls), rowOf).values()) {
    const first = alike[0]!
    const operations = alike.map(({ operation }) => operation).join(', ')
    const problem = whyIneffective(first)
    const host = problem === undefined ? first.host : `${first.host} (matches nothing: ${problem})`
    table.push([first.principal, first.permission, operations, resourceAsText(first), host])
  }
  return table.toString()
}
