/**
 * Bounds the cost of denials. Each denied element of a request costs an ACL check, an audit event and an error entry in
 * the response, so a client without any right could otherwise stall the thread with one request.
 */
import { ProtocolError } from '../../../protocol/protocol-error.ts'
import type { RequestContext } from '../request-context.ts'
import type { Handler } from '../routes.ts'
import type { Exchange } from '../session.ts'
import type { Denial } from './needs.ts'

/** A request with more denied array elements than this closes the connection. It is twice the largest ACL batch. */
export const deniedElementsMax = 20_000
/** After a request with more denied elements than this, the client's next one waits until the response is sent. */
const largeDenial = 100

/** Pauses a client after a request with many denials, so that pipelining cannot stall the thread or fill memory. */
export function pausingAfterDenials (next: Handler<any>): Handler<any> {
  return (exchange, request, context) => {
    const isTaken = next(exchange, request, context)
    if (isTaken && exchange.deniedElements > largeDenial) exchange.session.holdForLargeResponse()
    return isTaken
  }
}

/**
 * @param subject  the denied request, or the denied entry of it
 * @throws ProtocolError  if too much of the request is denied, which closes the connection
 */
export function countDenial (exchange: Exchange, subject: unknown, denial: Denial, context: RequestContext): void {
  context.countError(denial.errorCode)
  exchange.deniedElements += 1 + elementsIn(subject)
  if (exchange.deniedElements > deniedElementsMax) {
    throw new ProtocolError(`more than ${deniedElementsMax} elements of a ${exchange.api.name} request are denied`)
  }
}

/** Counts the elements of all nested arrays, but stops once the count exceeds `deniedElementsMax`. */
function elementsIn (value: unknown): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 0
  let count = Array.isArray(value) ? value.length : 0
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (count > deniedElementsMax) break
    count += elementsIn(part)
  }
  return count
}
