/**
 * Bounds the cost of denials. Each denied element of a request costs a decision, an audit event and a row with a
 * message, so a client without any right could otherwise stall the thread with one request.
 */
import { ProtocolError } from '../../../protocol/protocol-error.ts'
import type { RequestContext } from '../request-context.ts'
import type { Handler } from '../routes.ts'
import type { Exchange } from '../session.ts'
import type { Denial } from './needs.ts'

/** The most denied topics, partitions and other array elements in a request. It is twice the largest batch of ACLs. */
export const deniedElementsMax = 20_000
/** After a request with more denied elements than this, the client's next one waits until the response is sent. */
const largeDenial = 100

/** Keeps pipelined requests from adding up to the same stall, and their responses from piling up in memory. */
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

/** Counts the elements of all nested arrays, but only until they exceed the limit. */
function elementsIn (value: unknown): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 0
  let count = Array.isArray(value) ? value.length : 0
  for (const part of Array.isArray(value) ? value : Object.values(value)) {
    if (count > deniedElementsMax) break
    count += elementsIn(part)
  }
  return count
}
