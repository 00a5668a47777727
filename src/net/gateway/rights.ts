/**
 * Checks the permissions of all Kafka, beanstalkd and HTTP requests. It applies the ACLs, with three additions: super
 * users bypass them, the security mode `migrate` only logs violations, and denials go to the audit log.
 */
import { aclText, nameIn, Operation, resourceText, type ResourceType, wildcard } from '../../protocol/domain/acl.ts'
import type { Audit, AuditedClient } from '../../security/audit.ts'
import { adminPrincipal } from '../../security/caller.ts'
import type { SecurityCache } from './security-cache.ts'

export interface RightsPolicy {
  /** Whether denied requests are rejected. False in the security mode `migrate`, which only logs them. */
  readonly isEnforced: boolean
  /** The principals that bypass the ACLs, besides the administrator. */
  readonly superUsers: readonly string[]
}

const allOperations = ~0

export class Rights {
  readonly #isEnforced: boolean
  readonly #superUsers: ReadonlySet<string>
  readonly #security: Pick<SecurityCache, 'authorizer'>
  readonly #audit: Audit

  constructor ({ isEnforced, superUsers }: RightsPolicy, security: Pick<SecurityCache, 'authorizer'>, audit: Audit) {
    this.#isEnforced = isEnforced
    this.#superUsers = new Set([adminPrincipal, ...superUsers])
    this.#security = security
    this.#audit = audit
  }

  isSuperUser ({ principal }: Pick<AuditedClient, 'principal'>): boolean {
    return this.#superUsers.has(principal)
  }

  /** Whether {@link allows} can deny the client anything. */
  restricts (client: AuditedClient): boolean {
    return this.#isEnforced && !this.isSuperUser(client)
  }

  /** Whether the client has the right, in any security mode. Logs no denial, because another right may suffice. */
  holds (client: AuditedClient, operation: Operation, type: ResourceType, name: string): boolean {
    return this.isSuperUser(client) || this.#security.authorizer.allows(client, operation, type, name)
  }

  /**
   * Whether to serve a request that needs the right. A missing right is recorded in the audit log.
   * @param api  the name of the API, command or route, for the audit log
   */
  allows (client: AuditedClient, api: string, operation: Operation, type: ResourceType, name: string): boolean {
    return this.holds(client, operation, type, name) || this.#deny(client, api, operation, type, name, this.#isEnforced)
  }

  /** Like {@link allows}, but denies even in the log-only mode `migrate`. Used for changes to users and ACLs. */
  allowsStrictly (client: AuditedClient, api: string, operation: Operation, type: ResourceType, name: string): boolean {
    return this.holds(client, operation, type, name) || this.#deny(client, api, operation, type, name, true)
  }

  /** As {@link allows}, for a request that needs the right on at least one resource of the type. */
  allowsAny (client: AuditedClient, api: string, operation: Operation, type: ResourceType): boolean {
    return this.isSuperUser(client) || this.#security.authorizer.any(client, operation, type) ||
      this.#deny(client, api, operation, type, wildcard, this.#isEnforced)
  }

  /** Whether a listing may show the resource. Logs no denial, because the client did not ask for it by name. */
  shows (client: AuditedClient, operation: Operation, type: ResourceType, name: string): boolean {
    return !this.#isEnforced || this.holds(client, operation, type, name)
  }

  /** Returns a bit mask with `1 << operation` set for each allowed operation. Unused bits may be set too. */
  operations (client: AuditedClient, type: ResourceType, name: string): number {
    return this.restricts(client) ? this.#security.authorizer.operations(client, type, name) : allOperations
  }

  /** Reports a missing right, and returns whether the request is served nevertheless. */
  #deny (
    client: AuditedClient,
    api: string,
    operation: Operation,
    type: ResourceType,
    name: string,
    isEnforced: boolean
  ): boolean {
    const { acl } = this.#security.authorizer.explain(client, operation, type, name)
    this.#audit.denial(client, {
      api,
      operation: nameIn(Operation, operation),
      resource: resourceText(type, name),
      acl: acl === undefined ? undefined : aclText(acl),
      isEnforced
    })
    return !isEnforced
  }
}
