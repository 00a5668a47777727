/** Names a cluster secret without revealing it, so that an operator can see which secrets each broker has. */
import { hmac } from './sasl/scram-keys.ts'

export const secretFingerprint = (secret: Uint8Array): string =>
  Buffer.from(hmac('SCRAM-SHA-256', secret, 'ringmq fingerprint')).toString('hex', 0, 4)
