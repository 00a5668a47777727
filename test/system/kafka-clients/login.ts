/** The credentials with which a client connects over TLS, in a form that every driver can turn into its settings. */

export const mechanisms = ['SCRAM-SHA-256', 'SCRAM-SHA-512', 'PLAIN', 'OAUTHBEARER', 'certificate'] as const
export type Mechanism = typeof mechanisms[number]

export interface PasswordLogin {
  readonly mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-512' | 'PLAIN'
  readonly username: string
  readonly password: string
}

/** A client either is given the token, or fetches it with OAuth's client credentials grant. */
export interface TokenLogin {
  readonly mechanism: 'OAUTHBEARER'
  readonly token: string
  readonly tokenUrl: string
  readonly clientId: string
  readonly clientSecret: string
}

/** Both files are in PEM format. */
export interface CertificateLogin {
  readonly mechanism: 'certificate'
  readonly certFile: string
  readonly keyFile: string
}

export type Login = (PasswordLogin | TokenLogin | CertificateLogin) & {
  readonly caFile: string
  /** A folder for the files that a driver derives from this login. */
  readonly folder: string
}

/** The programs in Go and Python read their login from this variable. */
export function loginVariable (login: Login | undefined): Record<string, string> {
  return login === undefined ? {} : { CLIENT_LOGIN: JSON.stringify(login) }
}
