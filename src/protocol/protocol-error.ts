/**
 * The input violates the protocol: it is truncated, is oversized or has a wrong length. The sender is at fault, and its
 * connection is closed.
 */
export class ProtocolError extends Error {
  override name = 'ProtocolError'
}
