/**
 * Limits the cost of denied requests. Each denied item, such as a topic, costs an ACL check, an audit event and an
 * error in the response. Without a limit, a client with no rights could stall the thread with one request.
 */
import { isUint8Array } from '../../../base/host/realms.ts'
import { ProtocolError } from '../../../protocol/protocol-error.ts'
import type { Handler, RequestContext } from '../request-context.ts'
import type { Exchange } from '../session.ts'
import type { Denial } from './needs.ts'

/** The connection closes if more items of one request are denied. This is twice the limit for ACLs per request. */
export const deniedElementsMax = 20_000
/** If a request has more denied items than this, the client's next request waits until the response is sent. */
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
 * @param subject what was denied: the whole request, or one item in it, such as a topic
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
  if (typeof value !== 'object' || value === null || isUint8Array(value)) return 0
  let count = Array.isArray(value) ? value.length : 0
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (count > deniedElementsMax) break
    count += elementsIn(part)
  }
  return count
}
