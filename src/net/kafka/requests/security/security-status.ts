/** The APIs that tell a client who it is, why it is denied, and how secure this broker is. */
import { nameIn, Operation, ResourceType } from '../../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import { sumFindings } from '../../../../security/audit-findings.ts'
import { canonicalAddress } from '../../../../protocol/domain/ip-address.ts'
import { checkLogins, reviewPrincipals } from '../../../../security/login-checks.ts'
import { secretFingerprint } from '../../../../security/secret-fingerprint.ts'
import { retryOwnerWarnings } from '../../../gateway/owner-warnings.ts'
import { spellingProblem } from '../../../../security/subject-spelling.ts'
import type { Handler, RequestContext } from '../../request-context.ts'
import { askSeveral } from '../ask-several.ts'
import { reject } from '../reject.ts'

const threadDeadlineMs = 5000
const findingsMax = 1000
const ownAclsMax = 1000

export const handleWhoAmI: Handler<'whoAmI'> = (exchange, _request, { options, gateway }) => {
  const { caller } = exchange.session
  exchange.respond({
    errorCode: ErrorCode.NONE,
    mode: options.security?.mode ?? 'off',
    ...caller,
    isSuperUser: gateway.rights?.isSuperUser(caller) === true
  })
  return true
}

export const handleOwnAcls: Handler<'ownAcls'> = (exchange, _request, { gateway }) => {
  const all = gateway.security?.authorizer.aclsOf(exchange.session.caller) ?? []
  const acls = all.slice(0, ownAclsMax)
  exchange.session.holdForLargeResponse()
  exchange.respond({ errorCode: ErrorCode.NONE, acls, omitted: all.length - acls.length })
  return true
}

export const handleExplainAccess: Handler<'explainAccess'> = (
  exchange,
  request,
  { options, gateway: { security, rights } }
) => {
  if (security === undefined || rights === undefined) {
    return reject(
      exchange,
      ErrorCode.SECURITY_DISABLED,
      'security.mode is off on this broker, so everything is allowed'
    )
  }
  const { caller } = exchange.session
  const { resourceType, resourceName, operation } = request
  const principal = request.principal ?? caller.principal
  const host = request.host === null ? caller.host : canonicalAddress(request.host)
  if (host === undefined) return reject(exchange, ErrorCode.INVALID_REQUEST, 'the host must be an IP address')
  const misspelling = principal === caller.principal
    ? undefined
    : spellingProblem(principal, options.security?.listeners)
  if (misspelling !== undefined) return reject(exchange, ErrorCode.INVALID_REQUEST, misspelling)
  if (['Unknown', 'Any'].includes(nameIn(ResourceType, resourceType))) {
    return reject(exchange, ErrorCode.INVALID_REQUEST, 'the request must name one resource type')
  }
  if (['Unknown', 'Any', 'All'].includes(nameIn(Operation, operation))) {
    return reject(exchange, ErrorCode.INVALID_REQUEST, 'the request must name one operation')
  }
  if (request.isAttempt) {
    // The web console checks a permission here before acting, and never sends a request that would be denied. This call
    // only serves to record such a denial in the audit log.
    rights.allows(caller, 'HTTP API', operation as Operation, resourceType as ResourceType, resourceName)
  }
  const subject = { ...caller, principal, host }
  const isSuperUser = rights.isSuperUser(subject)
  const { isAllowed, acl } = isSuperUser
    ? { isAllowed: true, acl: undefined }
    : security.authorizer.explain(subject, operation, resourceType, resourceName)
  const isEnforced = options.security?.mode === 'on'
  const acls = acl === undefined ? [] : [acl]
  exchange.respond({ errorCode: ErrorCode.NONE, principal, host, isAllowed, isSuperUser, isEnforced, acls })
  return true
}

function reviewLogins ({ options: { security }, gateway: { security: cache } }: RequestContext) {
  if (security === undefined) return {}
  const { tlsReview, jwks, jwksProblem, signInProblem } = security.files.current
  const logins = checkLogins(security, security.files.current)
  const faults = (tlsReview?.faults ?? []).concat(signInProblem ?? [])
  const isWaiting = security.mode === 'on' && cache?.isCurrent === false
  return {
    logins,
    faults: [
      ...faults.filter(fault => !logins.some(login => login.fault === fault)),
      ...isWaiting ? ['only admin can log in, because the broker has not reached the controller since its start'] : []
    ],
    warnings: [
      ...tlsReview?.warnings ?? [],
      ...jwks === undefined || jwksProblem === undefined ? [] : [`${jwksProblem}. The previous keys stay in use`],
      ...cache === undefined ? [] : reviewPrincipals(security, cache.tables)
    ]
  }
}

export const handleSecurityStatus: Handler<'securityStatus'> = (exchange, _request, context) => {
  const { broker, security } = context.options
  const threads = security?.networkActors ?? [context.gateway.self]
  exchange.session.holdForLargeResponse()
  const requests = threads.map(target => ({ target, body: { kind: 'report-security' } as const }))
  askSeveral(exchange, context, requests, threadDeadlineMs, reports => {
    // Fail unless every thread has replied, because a partial status could miss a client that is still anonymous.
    if (!reports.every(report => report.kind === 'security-reported')) {
      return { errorCode: ErrorCode.REQUEST_TIMED_OUT, errorMessage: 'a thread of the broker did not respond; retry' }
    }
    const { logins, faults, warnings = [] } = reviewLogins(context)
    const { tls, clusterSecrets, problems } = security?.files.current ?? {}
    return {
      errorCode: ErrorCode.NONE,
      nodeId: broker.nodeId,
      mode: security?.mode ?? 'off',
      featureLevel: context.metadata.cluster.featureLevel,
      appliedOffset: Math.min(...reports.map(({ appliedOffset }) => appliedOffset)),
      certificates: tls?.certificates.map(({ expiresAtMs, ...names }) => ({ ...names, expiresMs: expiresAtMs })),
      revocations: tls?.revocations,
      problems,
      secrets: clusterSecrets?.map(secretFingerprint),
      warnings: [
        ...warnings,
        ...new Set(reports.flatMap(report => report.warnings)),
        ...retryOwnerWarnings(context.gateway)
      ],
      ...sumFindings(reports, findingsMax),
      logins,
      faults,
      auditLost: security?.auditLost()
    }
  })
  return true
}
