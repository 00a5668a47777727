/** The SASL mechanisms that the broker and the SDK support, and what their messages have in common. */

export const scramMechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const
export const saslMechanisms = [...scramMechanisms, 'PLAIN', 'OAUTHBEARER'] as const

export type ScramMechanism = typeof scramMechanisms[number]
export type SaslMechanism = typeof saslMechanisms[number]

export function isScram (mechanism: string): mechanism is ScramMechanism {
  return (scramMechanisms as readonly string[]).includes(mechanism)
}

/** A SASL message is malformed or fails a check. The text never quotes the message, which may contain a secret. */
export class SaslError extends Error {
  override readonly name = 'SaslError'
}
