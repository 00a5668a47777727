/** A client's password or token, which all its connections share. */
import { systemClock } from '../../base/clock.ts'
import type { SaslMechanism, ScramMechanism } from '../../security/sasl/mechanisms.ts'
import { ScramPassword } from '../../security/sasl/scram-client.ts'
import { beforeDeadline } from '../deadlines.ts'
import { isText, type Login } from './security-options.ts'

export class Credentials {
  readonly mechanism: SaslMechanism
  /** The user name, which is empty if the client logs in with a token. */
  readonly username: string
  readonly #login: Login
  readonly #waitMs: number
  /** The result of the program's password or token function while it is pending. Concurrent logins share one call. */
  #call: Promise<string> | undefined
  #scram: { readonly password: string, readonly keys: ScramPassword } | undefined

  constructor (login: Login, waitMs: number) {
    this.mechanism = login.mechanism
    this.username = login.username ?? ''
    this.#login = login
    this.#waitMs = waitMs
  }

  /** Returns the current password or token. @throws any error of the program's function */
  async secret (): Promise<string> {
    const { credential } = this.#login
    if (typeof credential === 'string') return credential
    return await (this.#call ??= this.#ask(credential).finally(() => {
      this.#call = undefined
    }))
  }

  async #ask (provide: () => string | Promise<string>): Promise<string> {
    const late = new Error(`it did not return within ${this.#waitMs} ms`)
    const secret = await beforeDeadline(Promise.resolve(provide()), systemClock.monotonicMs() + this.#waitMs, late)
    if (!isText(secret)) throw new Error('it must return text that is not empty')
    return secret
  }

  /** Returns the keys of a password. They are derived again only when the password changes. */
  scramKeys (mechanism: ScramMechanism, password: string): ScramPassword {
    if (this.#scram?.password !== password) this.#scram = { password, keys: new ScramPassword(mechanism, password) }
    return this.#scram.keys
  }
}
