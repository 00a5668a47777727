/** The ACL APIs. The broker has no authorization, so it responds as Kafka does without an authorizer. */
import { ErrorCode } from '../../../base/domain/error-code.ts'
import type { RequestOf, ResponseOf } from '../../../protocol/api.ts'
import type { createAcls } from '../../../protocol/apis/create-acls.ts'
import type { deleteAcls } from '../../../protocol/apis/delete-acls.ts'
import type { describeAcls } from '../../../protocol/apis/describe-acls.ts'
import type { Exchange } from '../session.ts'

/** The message is short, because a response repeats it for each element of the request. */
const disabled = { errorCode: ErrorCode.SECURITY_DISABLED, errorMessage: 'RingMQ has no ACLs' }

export function handleDescribeAcls (exchange: Exchange): boolean {
  exchange.respond(disabled satisfies ResponseOf<typeof describeAcls>)
  return true
}

export function handleCreateAcls (exchange: Exchange, { creations }: RequestOf<typeof createAcls>): boolean {
  exchange.respond({ results: creations.map(() => disabled) } satisfies ResponseOf<typeof createAcls>)
  return true
}

export function handleDeleteAcls (exchange: Exchange, { filters }: RequestOf<typeof deleteAcls>): boolean {
  exchange.respond({ results: filters.map(() => disabled) } satisfies ResponseOf<typeof deleteAcls>)
  return true
}
