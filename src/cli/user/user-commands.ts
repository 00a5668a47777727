/** Implements `user add`, `passwd`, `list` and `delete`. */
import { suggestion } from '../../base/text/nearest.ts'
import type { Acl } from '../../client/admin/acls.ts'
import { SecurityAdmin } from '../../client/admin/security-admin.ts'
import { iterationsMax, iterationsMin } from '../../security/sasl/scram-keys.ts'
import { adminUser, principalOf, userNameProblem } from '../../security/caller.ts'
import type { ClientFlags, Session } from '../client-session.ts'
import { commandLine, shellWord } from '../command-line.ts'
import { CliError, exitCode, notFoundError, usageError } from '../failure.ts'
import { schedulesIn } from '../schedule/schedule-commands.ts'
import { printJson, printLine, printNote, printResult } from '../terminal/output.ts'
import { plural, Table } from '../terminal/table.ts'
import { reject } from '../terminal/times.ts'
import { newPassword, type PasswordFlags } from './new-password.ts'

interface UserFlags extends ClientFlags, PasswordFlags {
  readonly iterations?: string
  readonly disconnect?: boolean
  readonly keepConnections?: boolean
  readonly ifNotExists?: boolean
}

/** The ACLs are needed only for advice, so errors are ignored: a Kafka cluster may have ACLs turned off. */
const aclsOf = async (admin: SecurityAdmin, name: string): Promise<Acl[]> =>
  await admin.listAcls({ principal: principalOf(name) }).catch(() => [])

export async function addUser (session: Session, flags: UserFlags, words: readonly string[]): Promise<void> {
  const { cluster, config } = session
  const name = words[0]!
  const problem = userNameProblem(name)
  if (problem !== undefined) throw usageError(problem)
  const iterations = iterationsOf(flags)
  const admin = new SecurityAdmin(cluster)
  // Check first, because Kafka's API would replace an existing user's password and lock out its programs.
  if ((await admin.listUsers()).some(user => user.name === name)) {
    if (flags.ifNotExists === true) return printResult(flags, `user ${name} exists already`)
    const command = commandLine(`user passwd ${shellWord(name)} --keep-connections`, config)
    throw new CliError(`user ${name} exists already; change its password with: ${command}`, exitCode.rejected)
  }
  await admin.setUser(name, { password: await newPassword(name, flags), iterations })
  const acls = await aclsOf(admin, name)
  if (acls.length > 0) return printResult(flags, `added user ${name}, which already has ${plural(acls.length, 'ACL')}`)
  const grant = commandLine(`acl grant --user ${shellWord(name)} --role producer --topic NAME`, config)
  printResult(flags, `added user ${name}; give it rights with, for example: ${grant}`)
}

export async function changePassword (session: Session, flags: UserFlags, words: readonly string[]): Promise<void> {
  const name = words[0]!
  const { disconnect = false, keepConnections = false } = flags
  if (disconnect === keepConnections) {
    throw usageError(
      "use either --disconnect, which closes the user's connections as after a leak, or --keep-connections"
    )
  }
  const admin = new SecurityAdmin(session.cluster)
  const { credentials } = await findUser(admin, session, name)
  const iterations = iterationsOf(flags) ?? Math.max(...credentials.map(({ iterations }) => iterations))
  await admin.setUser(name, { password: await newPassword(name, flags), iterations, disconnect })
  printResult(flags, `changed the password of ${name}; its connections ${disconnect ? 'are closed' : 'stay open'}`)
}

export async function listUsers ({ cluster, config }: Session, { json }: ClientFlags): Promise<void> {
  const users = (await new SecurityAdmin(cluster).listUsers()).toSorted((a, b) => a.name < b.name ? -1 : 1)
  if (json === true) return printJson(users)
  if (users.length === 0) return printLine(`no users yet; add one with: ${commandLine('user add NAME', config)}`)
  const table = new Table(['user', 'mechanisms (iterations)'])
  for (const { name, credentials } of users) {
    table.push([name, credentials.map(({ mechanism, iterations }) => `${mechanism} (${iterations})`).join(', ')])
  }
  console.log(table.toString())
}

export async function deleteUser (session: Session, flags: ClientFlags, words: readonly string[]): Promise<void> {
  const name = words[0]!
  const admin = new SecurityAdmin(session.cluster)
  await findUser(admin, session, name)
  const { allow = [], deny = [] } = Object.groupBy(await aclsOf(admin, name), ({ permission }) => permission!)
  await admin.deleteUser(name)
  printResult(flags, `deleted user ${name}${allow.length === 0 ? '' : ` and its ${plural(allow.length, 'grant')}`}`)
  await noteSchedules(session, name)
  if (deny.length === 0) return
  const revoke = commandLine(`acl revoke --user ${shellWord(name)} --all`, session.config)
  printNote(`note: a new user of this name would get its ${plural(deny.length, 'denial')}; to prevent that: ${revoke}`)
}

async function noteSchedules (session: Session, user: string): Promise<void> {
  const owned = (await schedulesIn(session).catch(() => [])).filter(({ owner }) => owner === principalOf(user))
  if (owned.length === 0) return
  printNote(
    `note: this suspends its ${plural(owned.length, 'schedule')}, which another user can set again; ` +
      `see ${commandLine('schedule list', session.config)}`
  )
}

async function findUser (admin: SecurityAdmin, { config }: Session, name: string) {
  const users = await admin.listUsers()
  const user = users.find(user => user.name === name)
  if (user !== undefined) return user
  if (name === adminUser) {
    const command = commandLine('security reset-admin DIR')
    throw new CliError(`${name} is defined by a file of the brokers; change it with: ${command}`, exitCode.rejected)
  }
  const similar = suggestion(name, users.map(({ name }) => name))
  throw notFoundError(`there is no user ${name}${similar}; see ${commandLine('user list', config)}`)
}

function iterationsOf ({ iterations: text }: UserFlags): number | undefined {
  if (text === undefined) return undefined
  const isValid = /^\d+$/.test(text) && Number(text) >= iterationsMin && Number(text) <= iterationsMax
  return isValid
    ? Number(text)
    : reject('--iterations', text, `a whole number from ${iterationsMin} to ${iterationsMax}`)
}
