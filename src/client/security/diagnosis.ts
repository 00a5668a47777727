/** Turns the failure of a new connection into a text that names the cause and the remedy. */
import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { isError } from '../../base/host/realms.ts'
import type { Security } from './security-options.ts'
import { majority } from '../../protocol/domain/refusal-texts.ts'

/** How far a connection got before it broke. */
export type Step = 'connecting' | 'logging-in' | 'first-request'

export interface Diagnosis {
  readonly text: string
  /** Whether the cause is certain, and a retry cannot help. */
  readonly isFinal: boolean
}

const trustRemedy = "set tls.ca to the certificate of the cluster's CA"
/** Suggests two fixes, because a client cannot tell an unknown root CA from a missing intermediate certificate. */
const chainRemedy = `${trustRemedy}, or if it is that already, add the missing intermediate to the broker's certificate`
const remedies: Readonly<Record<string, string>> = {
  ERR_TLS_CERT_ALTNAME_INVALID: 'connect by a name that the certificate lists, or add this one to the certificate',
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: chainRemedy,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: chainRemedy,
  CERT_HAS_EXPIRED: "renew it, or correct this machine's clock",
  CERT_NOT_YET_VALID: "check this machine's clock",
  CERT_REVOKED: 'the broker needs a new one'
}

/** Returns the reason for which one side ended the TLS handshake, or undefined for a failure of the network. */
export function tlsProblem (socket: Socket, code: string, cause: unknown): Diagnosis | undefined {
  if (!isError(cause)) return undefined
  const final = (text: string): Diagnosis => ({ text, isFinal: true })
  // `authorizationError` is typed as an Error, but holds the code or message of the error that destroyed the socket.
  if (String((socket as TLSSocket).authorizationError) === code) {
    return final(`the broker's certificate is not accepted (${cause.message}); ${remedies[code] ?? trustRemedy}`)
  }
  if (/^ERR_SSL_.*ALERT.*(CERTIFICATE|UNKNOWN_CA)/.test(code)) {
    return final(
      `the broker requires a valid client certificate from a CA that it trusts (${code}); ` +
        'check tls.cert and tls.key'
    )
  }
  if (/^ERR_SSL_(WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG)$/.test(code)) {
    return final('the server does not use TLS on this port; check the port, or remove the option tls')
  }
  if (/^ERR_SSL_.*(HANDSHAKE_FAILURE|PROTOCOL)/.test(code)) {
    return final(`the TLS handshake failed (${code}); the broker may need a client certificate or another TLS version`)
  }
  return undefined
}

const adminOnly = `admits only admin because it has not reached ${majority} since its start`
const hangUps: ReadonlySet<string> = new Set(['ENDED', 'ECONNRESET', 'EPIPE'])

/**
 * Returns the likely reasons why a broker closed a connection without sending an error. The client may still retry,
 * because a broker that is starting or stopping closes connections in the same way.
 */
export function hangUpAdvice ({ tls, login }: Security, step: Step, code: string): Diagnosis | undefined {
  if (!hangUps.has(code) || (tls === undefined && step === 'connecting')) return undefined
  const advice = (when: string, reasons: ReadonlyArray<string | false>): Diagnosis => ({
    text: `the broker closed the connection ${when}; unless it is starting, stopping or out of connections, it ${
      reasons.filter(reason => reason !== false).join(', or ')
    }`,
    isFinal: false
  })
  const hasCertificate = tls?.cert !== undefined || tls?.pfx !== undefined
  const certificate = hasCertificate ? 'rejects the client certificate' : 'requires a client certificate'
  if (step === 'connecting') return advice('during the TLS handshake', ['does not use TLS on this port', certificate])
  const transport = tls === undefined ? 'requires TLS (option tls)' : certificate
  return step === 'logging-in'
    ? advice('during the login', [adminOnly, 'takes no logins on this port', transport])
    : advice('before its first response', [
      login === undefined && 'requires a login (option sasl)',
      transport,
      hasCertificate && adminOnly
    ])
}
