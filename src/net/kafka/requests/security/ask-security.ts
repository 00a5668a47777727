/** The common steps of the handlers for users, ACLs and quotas: reading current tables, and audited changes. */
import type { Outcome, SecurityAltered, SecurityResult } from '../../../../actors/controller/messages.ts'
import { aclText, resourceText } from '../../../../protocol/domain/acl.ts'
import { ErrorCode, errorName } from '../../../../protocol/domain/error-code.ts'
import { encodeInPlace } from '../../../../base/encoding/msgpack.ts'
import type { Change } from '../../../../security/audit.ts'
import type { SecurityEdit } from '../../../../security/edit.ts'
import { entityText, type Quota } from '../../../../security/quota.ts'
import { securityLimits, SecurityTables } from '../../../../security/tables.ts'
import type { RequestContext } from '../../request-context.ts'
import type { Exchange } from '../../session.ts'
import { askController, controllerDeadlineMs } from '../ask-controller.ts'
import { callForClient } from '../ask-one.ts'

export interface Rejected {
  readonly errorCode: number
  readonly errorMessage: string
}

export const rejected = (errorCode: number, errorMessage: string): Rejected => ({ errorCode, errorMessage })
export const invalid = (errorMessage: string): Rejected => rejected(ErrorCode.INVALID_REQUEST, errorMessage)

// These messages are short, because a response repeats them for each element of the request.
export const securityOff = rejected(ErrorCode.SECURITY_DISABLED, 'security.mode is off')
export const tooLarge = rejected(ErrorCode.POLICY_VIOLATION, 'split the request')
const noResponse = rejected(ErrorCode.REQUEST_TIMED_OUT, 'the controller does not respond')

/** The timeouts for changes and reads at the controller. These Kafka requests have no timeout field of their own. */
const alterMs = 10_000
const readMs = 3000
/** The user name stored with each change is truncated to this length, because certificate subjects can be long. */
const authorLengthMax = 256

/**
 * Responds from this thread's copy of the users, ACLs and quotas, once it has every change that any broker has
 * acknowledged. If the controller cannot confirm that, the copy is used as it is.
 */
export function respondWhenCurrent (exchange: Exchange, context: RequestContext, response: () => unknown): void {
  whenCurrent(exchange, context, () => exchange.respond(response()))
}

function whenCurrent (exchange: Exchange, context: RequestContext, then: () => void): void {
  exchange.session.holdForLargeResponse()
  callForClient(exchange, context, context.gateway.controller, { kind: 'read-metadata', timeoutMs: 0 }, readMs, then)
}

/** Like {@link respondWhenCurrent}. Without security, the controller is asked, because the thread may have no copy. */
export function respondWithQuotas (
  exchange: Exchange,
  context: RequestContext,
  response: (quotas: Quota[]) => unknown
): void {
  const { security, controller, metadata } = context.gateway
  const respond = (tables?: Pick<SecurityTables, 'quotas'> | null): void =>
    exchange.respond(response([...tables?.quotas.values() ?? []]))
  whenCurrent(exchange, context, () => {
    if (security !== undefined || metadata.cluster.hasQuotas !== true) return respond(security?.tables)
    callForClient(exchange, context, controller, { kind: 'sync-security', version: 0 }, readMs, reply => {
      if (reply.kind !== 'security-synced') return exchange.respond(noResponse)
      respond(reply.tables && SecurityTables.unpack(reply.tables))
    })
  })
}

export interface Alteration<Item> {
  readonly items: readonly Item[]
  /** Converts an element of the request into an edit for the controller, or into an error if it is invalid. */
  readonly editOf: (item: Item) => SecurityEdit | Rejected
  readonly validateOnly?: boolean
  readonly needsSecurity?: boolean
  /** Builds the response from one result for each item. */
  readonly response: (results: readonly SecurityResult[]) => unknown
}

/** Sends the valid elements of a request to the controller, audits the changes, and responds to the client. */
export function alterSecurity<Item> (
  exchange: Exchange,
  context: RequestContext,
  { items, editOf, validateOnly = false, needsSecurity = true, response }: Alteration<Item>
): void {
  const rejectAll = (rejection: Rejected): void => exchange.respond(response(items.map(() => rejection)))
  if (needsSecurity && context.gateway.security === undefined) return rejectAll(securityOff)
  if (items.length > securityLimits.requestEntries) return rejectAll(tooLarge)
  const parts = items.map(editOf)
  const edits = parts.filter(part => 'kind' in part)
  if (edits.length === 0) return exchange.respond(response(parts as Rejected[]))
  if (edits.reduce((sum, edit) => sum + encodeInPlace(edit).length, 0) > securityLimits.requestBytes) {
    return rejectAll(tooLarge)
  }
  const { caller } = exchange.session
  const author = caller.principal.slice(0, authorLengthMax)
  const conclude = ({ results, ...whole }: Outcome & Pick<SecurityAltered, 'results'>): unknown => {
    let next = 0
    return response(parts.map(part => {
      if (!('kind' in part)) return part
      const result = results[next++] ?? whole
      const failure = result.errorCode === ErrorCode.NONE ? undefined : errorName(result.errorCode)
      for (const change of validateOnly ? [] : changesOf(part, result)) {
        context.gateway.audit.change(caller, { api: exchange.api.name, ...change, failure })
      }
      return result
    }))
  }
  exchange.session.holdForLargeResponse()
  exchange.outlivesClient = true
  askController(
    exchange,
    context,
    { kind: 'alter-security', author, edits, validateOnly },
    controllerDeadlineMs(alterMs),
    (errorCode, errorMessage) => conclude({ errorCode, errorMessage, results: [] }),
    (reply: SecurityAltered) => conclude(reply)
  )
}

function changesOf (edit: SecurityEdit, result: SecurityResult): Array<Pick<Change, 'resource' | 'detail'>> {
  switch (edit.kind) {
    case 'create-acl':
      return [{ resource: resourceText(edit.acl.resourceType, edit.acl.resourceName), detail: aclText(edit.acl) }]
    case 'delete-acls':
      // Audit each deleted ACL. After a timeout it is unknown which were deleted, so the filter is audited instead.
      return result.acls?.flatMap(acl => changesOf({ kind: 'create-acl', acl }, result)) ??
        [{ resource: 'ACLs', detail: JSON.stringify(edit.filter) }]
    case 'set-credential':
      return [{
        resource: `User:${edit.user}`,
        detail: `set ${edit.mechanism}${edit.disconnect ? ', disconnect' : ''}`
      }]
    case 'remove-credential':
      return [{ resource: `User:${edit.user}`, detail: `remove ${edit.mechanism}` }]
    case 'alter-quota': {
      const set = Object.entries(edit.set).map(([name, value]) => `set ${name}=${value}`)
      const detail = [...set, ...edit.remove.map(name => `remove ${name}`)].join(', ')
      return [{ resource: `Quota:${entityText(edit.entity)}`, detail }]
    }
  }
}
