/** Manages users, ACLs and quotas. It uses Kafka's standard requests, so it also works with Kafka brokers. */
import { suggestion } from '../../base/text/nearest.ts'
import { anyPrincipal, Permission } from '../../protocol/domain/acl.ts'
import { ErrorCode } from '../../protocol/domain/error-code.ts'
import { canonicalAddress } from '../../protocol/domain/ip-address.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../protocol/api.ts'
import { alterClientQuotas } from '../../protocol/apis/alter-client-quotas.ts'
import { alterUserScramCredentials } from '../../protocol/apis/alter-user-scram-credentials.ts'
import { createAcls } from '../../protocol/apis/create-acls.ts'
import { deleteAcls } from '../../protocol/apis/delete-acls.ts'
import { describeAcls } from '../../protocol/apis/describe-acls.ts'
import { describeClientQuotas } from '../../protocol/apis/describe-client-quotas.ts'
import { describeUserScramCredentials } from '../../protocol/apis/describe-user-scram-credentials.ts'
import { type ScramMechanism, scramMechanisms } from '../../security/sasl/mechanisms.ts'
import { iterationsMax, iterationsMin, randomSalt, saltPassword } from '../../security/sasl/scram-keys.ts'
import { adminPrincipal, anonymousPrincipal, principalOf } from '../../protocol/domain/user-names.ts'
import { requireKnownOptions, requireObject } from '../arguments.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { isRetriable, retrying } from '../deadlines.ts'
import { BrokerError, check, ignoreDenial, lacksController, type Needs } from '../errors/broker-error.ts'
import { invalidArgument, RingMQError, shown } from '../errors/error.ts'
import { isText } from '../security/security-options.ts'
import { type Acl, type AclFilter, decodeAcl, encodeAcl, encodeFilter, encodeFilters } from './acls.ts'
import {
  decodeEntity,
  encodeChanges,
  encodeEntity,
  isSameEntity,
  parseEntity,
  type Quota,
  type QuotaChanges,
  type QuotaEntity
} from './quotas.ts'
import { parsePrincipal, unlessRefused } from './rule-names.ts'

/** A user in the result of `admin.listUsers`. */
export interface UserSummary {
  readonly name: string
  /** The mechanisms for which the brokers store a verifier of the password. */
  readonly credentials: ReadonlyArray<
    { readonly mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512', readonly iterations: number }
  >
}

/** Options of `admin.setUser`. */
export interface UserOptions {
  readonly password: string
  /** The mechanisms with which the user can log in; both by default. `PLAIN` works with either. */
  readonly mechanisms?: ReadonlyArray<'SCRAM-SHA-256' | 'SCRAM-SHA-512'> | undefined
  /** The number of PBKDF2 iterations, from 4,096, which is the default, to 16,384. */
  readonly iterations?: number | undefined
  /**
   * Whether to close the user's open connections, as after a leak. It is required if the user exists. Kafka ignores it.
   * Either way, running clients with the old password fail as soon as they need another connection.
   */
  readonly disconnect?: boolean | undefined
}

/** Options of `admin.createAcls` and `admin.setQuotas`. */
export interface RestrictionOptions {
  /** Accepts a denial or a quota for a name that has no password, such as one that a certificate is mapped to. */
  readonly force?: boolean | undefined
}

interface Result {
  readonly errorCode: number
  readonly errorMessage: string | null
}

const userOptions = ['password', 'mechanisms', 'iterations', 'disconnect'] satisfies Array<keyof UserOptions>
/** The maximum number of ACLs in one request. */
const aclsAtOnce = 1000

const codeOf = (mechanism: ScramMechanism): number => scramMechanisms.indexOf(mechanism) + 1

/** Implements the user, ACL and quota methods of `Admin`, where they are documented. */
export class SecurityAdmin {
  readonly #cluster: Cluster

  constructor (cluster: Cluster) {
    this.#cluster = cluster
  }

  async listUsers (): Promise<UserSummary[]> {
    // An empty list means all users. Null does too, but Kafka 4.3 never responds if it denies a request that has null.
    const { results } = await this.#request(
      describeUserScramCredentials,
      0,
      { users: [] },
      { needs: { cluster: 'Describe' }, results: response => [response, ...response.results] }
    )
    return results.toSorted((a, b) => a.user < b.user ? -1 : 1).map(({ user, credentialInfos }) => ({
      name: user,
      credentials: scramMechanisms.flatMap(mechanism =>
        credentialInfos.filter(info => info.mechanism === codeOf(mechanism))
          .map(({ iterations }) => ({ mechanism, iterations }))
      )
    }))
  }

  /** Sets a user's password with one request per SCRAM mechanism, because a request may name a user only once. */
  async setUser (name: string, options: UserOptions): Promise<void> {
    requireUser(name)
    const { password, mechanisms, iterations, disconnect } = checkedUser(options)
    // No ACL could name such a user.
    if (options.disconnect === undefined && name !== name.trim()) {
      throw invalidArgument('name', name, 'a name without spaces around it')
    }
    if (options.disconnect === undefined && (await this.#userNames())?.includes(name) === true) {
      throw new RingMQError(
        'INVALID_ARGUMENT',
        `the user ${shown(name)} exists; to replace its password, set disconnect to true, which closes its ` +
          'connections as after a leak, or to false'
      )
    }
    const upsertions = await Promise.all(mechanisms.map(async mechanism => {
      const salt = randomSalt()
      const saltedPassword = await saltPassword(mechanism, password, { salt, iterations })
      return { name, mechanism: codeOf(mechanism), iterations, salt, saltedPassword }
    }))
    const upsert = async (upsertion: typeof upsertions[number], disconnect: boolean): Promise<unknown> =>
      await this.#request(
        alterUserScramCredentials,
        0,
        { deletions: [], upsertions: [upsertion], disconnect },
        { needs: { cluster: 'Alter' }, results: ({ results }) => results }
      )
    // Credentials for the other mechanisms are deleted, because they would still accept the old password. The user's
    // connections are closed last, so that they cannot log in again with the old password.
    const others = scramMechanisms.filter(mechanism => !mechanisms.includes(mechanism))
    for (const upsertion of upsertions) await upsert(upsertion, false)
    for (const mechanism of others) await this.#deleteCredential(name, mechanism)
    if (disconnect) await upsert(upsertions[0]!, true)
  }

  /**
   * The grants go first, so that an interrupted call leaves none without a user, and can be repeated.
   * @param caller  this client's principal
   */
  async deleteUser (name: string, caller = principalOf(this.#cluster.username ?? '')): Promise<void> {
    requireUser(name)
    const exists = (await this.#userNames())?.includes(name)
    if (exists === false) throw new BrokerError(ErrorCode.RESOURCE_NOT_FOUND, `there is no user ${shown(name)}`)
    const principal = principalOf(name)
    // It would lose the right to finish the deletion.
    if (exists && principal === caller) {
      throw new RingMQError('INVALID_ARGUMENT', 'a user cannot delete itself; log in as another')
    }
    await this.#request(
      deleteAcls,
      3,
      { filters: [encodeFilter({ principal, permission: 'allow' })] },
      {
        needs: { cluster: 'Alter' },
        // Kafka may have users without ACLs.
        results: ({ results }) =>
          results.flatMap(result => [result, ...result.matchingAcls])
            .filter(({ errorCode }) => errorCode !== ErrorCode.SECURITY_DISABLED)
      }
    )
    for (const mechanism of scramMechanisms) await this.#deleteCredential(name, mechanism)
  }

  async #deleteCredential (name: string, mechanism: ScramMechanism): Promise<void> {
    const request = { deletions: [{ name, mechanism: codeOf(mechanism) }], upsertions: [], disconnect: false }
    await this.#request(alterUserScramCredentials, 0, request, {
      needs: { cluster: 'Alter' },
      results: ({ results }) => results.filter(({ errorCode }) => errorCode !== ErrorCode.RESOURCE_NOT_FOUND)
    })
  }

  /** Returns undefined if this client may not list the users. The change that follows then names the missing right. */
  async #userNames (): Promise<string[] | undefined> {
    return (await this.listUsers().catch(ignoreDenial))?.map(({ name }) => name)
  }

  /**
   * Refuses to restrict a user that does not exist, because a misspelt name would leave the real one unrestricted.
   * The names of certificates and tokens cannot be checked.
   */
  async #requireKnown (principals: readonly string[], options: RestrictionOptions): Promise<void> {
    requireObject('options', options, '{ force: true }')
    requireKnownOptions(options, ['force'])
    if (options.force === true) return
    const names = principals.filter(one => ![anyPrincipal, anonymousPrincipal, adminPrincipal].includes(one))
      .map(one => one.slice(principalOf('').length)).filter(name => !/^oauth:|=/.test(name))
    const users = names.length === 0 ? undefined : await this.#userNames()
    const unknown = users && names.find(name => !users.includes(name))
    if (unknown === undefined) return
    throw new BrokerError(
      ErrorCode.RESOURCE_NOT_FOUND,
      `there is no user ${shown(unknown)}; add it first, or use the option force if it logs in without a password` +
        suggestion(unknown, users!)
    )
  }

  async createAcls (acls: readonly Acl[], options: RestrictionOptions = {}): Promise<void> {
    if (!Array.isArray(acls)) throw invalidArgument('acls', acls, 'a list of ACLs')
    const all = acls.map(encodeAcl)
    const denials = all.filter(({ permissionType }) => permissionType === Permission.Deny)
    if (options?.force !== true && denials.some(({ principal }) => principal === adminPrincipal)) {
      throw new RingMQError('INVALID_ARGUMENT', 'the denial would match nothing: no ACL restricts the user admin')
    }
    await this.#requireKnown([...new Set(denials.map(({ principal }) => principal))], options)
    for (let at = 0; at < all.length; at += aclsAtOnce) {
      await this.#request(
        createAcls,
        3,
        { creations: all.slice(at, at + aclsAtOnce) },
        { needs: { cluster: 'Alter' }, results: ({ results }) => results }
      )
    }
  }

  async listAcls (filter: AclFilter = {}): Promise<Array<Required<Acl>>> {
    const responses = await Promise.all(
      encodeFilters(filter).map(async one =>
        await this.#request(describeAcls, 3, one, { needs: { cluster: 'Describe' }, results: response => [response] })
      )
    )
    const resources = responses.flatMap(({ resources }) => resources)
    return resources.flatMap(({ acls, ...resource }) => acls.map(entry => decodeAcl({ ...resource, ...entry })))
  }

  async deleteAcls (filter: AclFilter): Promise<Array<Required<Acl>>> {
    const filters = encodeFilters(filter)
    if (Object.values(filter).every(value => value === undefined)) {
      throw new RingMQError('INVALID_ARGUMENT', 'the filter is empty, so it would delete every ACL')
    }
    const { results } = await this.#request(
      deleteAcls,
      3,
      { filters },
      {
        needs: { cluster: 'Alter' },
        results: ({ results }) => results.flatMap(result => [result, ...result.matchingAcls]),
        canRepeat: false
      }
    )
    const deleted = results.flatMap(({ matchingAcls }) => matchingAcls.map(decodeAcl))
    // A whole ACL selects only its own spelling. The caller must not believe that the one it has created is gone.
    const principal = filter.principal && unlessRefused(() => parsePrincipal(filter.principal!))
    if (deleted.length === 0 && principal && principal !== filter.principal) {
      if ((await this.listAcls({ ...filter, principal })).length > 0) {
        throw invalidArgument('principal', filter.principal, `${principal}, as which this ACL is stored`)
      }
    }
    return deleted
  }

  async listQuotas (): Promise<Quota[]> {
    const { entries } = await this.#request(
      describeClientQuotas,
      1,
      { components: [], strict: false },
      { needs: { cluster: 'DescribeConfigs' }, results: response => [response] }
    )
    return (entries ?? []).map(({ entity, values }) => ({
      entity: decodeEntity(entity),
      values: Object.fromEntries(values.map(({ key, value }) => [key, value]))
    }))
  }

  /** Returns the quota that is stored under this spelling, as by Kafka's tools, or else the one that it means. */
  async findQuota (written: QuotaEntity): Promise<Quota | undefined> {
    const quotas = await this.listQuotas()
    const under = (entity: QuotaEntity) => quotas.find(quota => isSameEntity(quota.entity, entity))
    // Brokers store an address in their own spelling.
    const stored = (entity: QuotaEntity) => ({ ...entity, ip: entity.ip && canonicalAddress(entity.ip) })
    return under(written) ?? under(stored(parseEntity(written)))
  }

  async setQuotas (written: QuotaEntity, values: QuotaChanges, options: RestrictionOptions = {}): Promise<void> {
    encodeEntity(written)
    const ops = encodeChanges(values)
    const onlyRemoves = ops.every(({ remove }) => remove)
    const isPlain = unlessRefused(() => isSameEntity(parseEntity(written), written)) === true
    const found = onlyRemoves && !isPlain ? await this.findQuota(written) : undefined
    const entity = found?.entity ?? parseEntity(written)
    const entries = [{ entity: encodeEntity(entity), ops }]
    const { user } = entity
    const limitsUser = typeof user === 'string' && !onlyRemoves
    await this.#requireKnown(limitsUser ? [principalOf(user)] : [], options)
    await this.#request(
      alterClientQuotas,
      1,
      { entries, validateOnly: false },
      { needs: { cluster: 'AlterConfigs' }, results: ({ entries }) => entries }
    )
  }

  /**
   * Sends a request to any broker, and throws the first error among its `results`.
   * @param canRepeat whether to retry after a lost response. A retried deletion would report that nothing existed.
   */
  async #request<A extends AnyApi> (
    api: A,
    version: number,
    request: RequestToWrite<A>,
    { needs, results, canRepeat = true }: {
      readonly needs: Needs
      readonly results: (response: ResponseToRead<A>) => readonly Result[]
      readonly canRepeat?: boolean
    }
  ): Promise<ResponseToRead<A>> {
    let isSent = false
    return await retrying(this.#cluster.timeoutMs, async inTime => {
      isSent = false
      const connection = await inTime(this.#cluster.any())
      isSent = true
      const response = await connection.request(api, version, request)
      for (const { errorCode, errorMessage } of results(response)) {
        check(errorCode, errorMessage, { ...needs, user: this.#cluster.username })
      }
      return response
    }, error => isRetriable(error) && (canRepeat || !isSent || lacksController(error)))
  }
}

function requireUser (name: unknown): void {
  if (!isText(name)) throw invalidArgument('name', name, 'the name of a user')
}

function checkedUser (options: UserOptions): { [Name in keyof UserOptions]-?: NonNullable<UserOptions[Name]> } {
  // A string in place of the options is probably the password, so it is kept out of the error message.
  requireObject('options', typeof options === 'string' ? undefined : options, '{ password }')
  requireKnownOptions(options, userOptions)
  const { password, mechanisms = scramMechanisms, iterations = iterationsMin, disconnect = false } = options
  if (!isText(password)) throw new RingMQError('INVALID_ARGUMENT', 'password: it must be text that is not empty')
  if (!Array.isArray(mechanisms) || mechanisms.length === 0 || mechanisms.some(name => codeOf(name) === 0)) {
    throw invalidArgument('mechanisms', mechanisms, `a list of ${scramMechanisms.join(', ')} or both`)
  }
  if (!Number.isInteger(iterations) || iterations < iterationsMin || iterations > iterationsMax) {
    throw invalidArgument('iterations', iterations, `a whole number from ${iterationsMin} to ${iterationsMax}`)
  }
  return { password, mechanisms, iterations, disconnect }
}
