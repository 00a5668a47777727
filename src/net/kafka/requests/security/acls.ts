/** The ACL APIs. With security off, the broker responds as Kafka does without an authorizer. */
import { ErrorCode } from '../../../../protocol/domain/error-code.ts'
import type { ResponseOf } from '../../../../protocol/api.ts'
import type { createAcls } from '../../../../protocol/apis/create-acls.ts'
import type { deleteAcls } from '../../../../protocol/apis/delete-acls.ts'
import type { describeAcls } from '../../../../protocol/apis/describe-acls.ts'
import { aclProblem, aclsMatching, filterProblem } from '../../../../security/acl-filter.ts'
import type { SecurityEdit } from '../../../../security/edit.ts'
import { spellingProblem } from '../../../../security/subject-spelling.ts'
import type { Handler } from '../../request-context.ts'
import { alterSecurity, invalid, type Rejected, respondWhenCurrent, securityOff } from './ask-security.ts'

export const handleDescribeAcls: Handler<'describeAcls'> = (exchange, filter, context) => {
  const { security } = context.gateway
  const problem = filterProblem(filter)
  if (security === undefined) exchange.respond(securityOff)
  else if (problem !== undefined) exchange.respond(invalid(problem))
  else {
    respondWhenCurrent(exchange, context, (): ResponseOf<typeof describeAcls> => {
      const byResource = Map.groupBy(
        aclsMatching(filter, security.tables),
        ({ resourceType, patternType, resourceName }) => `${resourceType} ${patternType} ${resourceName}`
      )
      return { errorCode: ErrorCode.NONE, resources: Array.from(byResource.values(), acls => ({ ...acls[0]!, acls })) }
    })
  }
  return true
}

export const handleCreateAcls: Handler<'createAcls'> = (exchange, { creations }, context) => {
  const listeners = context.options.security?.listeners
  alterSecurity(exchange, context, {
    items: creations,
    editOf: acl => unless(aclProblem(acl) ?? spellingProblem(acl.principal, listeners), { kind: 'create-acl', acl }),
    response: (results): ResponseOf<typeof createAcls> => ({ results })
  })
  return true
}

export const handleDeleteAcls: Handler<'deleteAcls'> = (exchange, { filters }, context) => {
  alterSecurity(exchange, context, {
    items: filters,
    editOf: filter => unless(filterProblem(filter), { kind: 'delete-acls', filter }),
    response: (results): ResponseOf<typeof deleteAcls> => ({
      results: results.map(({ errorCode, errorMessage, acls }) => ({
        errorCode,
        errorMessage,
        matchingAcls: acls?.map(acl => ({ errorCode: ErrorCode.NONE, ...acl }))
      }))
    })
  })
  return true
}

function unless (problem: string | undefined, edit: SecurityEdit): SecurityEdit | Rejected {
  return problem === undefined ? edit : invalid(problem)
}
