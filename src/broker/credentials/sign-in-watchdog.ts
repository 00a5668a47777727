/**
 * Checks regularly, on the main thread, that the console's OAuth sign-in can work. The other threads get a client
 * secret only once the identity provider has accepted it, so a bad file leaves the last good secret in use.
 */
import { decodePem } from '../../base/text/text-encoding.ts'
import { readSettingFile } from '../../config/setting-file.ts'
import { backOffMs } from '../../base/back-off.ts'
import type { BrokerConfig } from '../../config/config.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { realDelay } from '../../base/host/real-timers.ts'
import { isError } from '../../base/host/realms.ts'
import { failureOf, IdentityProvider, type ProviderSettings } from '../../net/http/console/identity-provider.ts'
import { previousInUse, type ProviderAccess, type SecurityFiles } from '../../security/security-files.ts'

const checkMs = 15_000
const retries = { firstMs: 1000, msMax: 30_000 }
/** A working client secret is retested only every 10 minutes, because the provider logs each test as a failure. */
const checksPerTrial = 40

type Settings = ProviderSettings & Pick<BrokerConfig, 'oauthCaFile' | 'oauthClientSecretFile'>

export class SignInWatchdog {
  readonly #settings: Settings
  readonly #files: SecurityFiles
  readonly #logger: Pick<Logger, 'info' | 'error'>
  #checksUntilTrial = 0

  constructor (settings: Settings, files: SecurityFiles, logger: Pick<Logger, 'info' | 'error'>) {
    this.#settings = settings
    this.#files = files
    this.#logger = logger
  }

  /** Checks the sign-in repeatedly, with back-off after failures. Rejects when the signal aborts. */
  async run (signal: AbortSignal): Promise<never> {
    for (let failures = 0;;) {
      failures = await this.check() === undefined ? 0 : failures + 1
      await realDelay(failures === 0 ? checkMs : backOffMs(retries, failures), { signal, ref: false })
    }
  }

  /** Checks the sign-in once, and returns its problem, if any. A change is logged and passed to the threads. */
  async check (): Promise<string | undefined> {
    const problem = await this.#try().catch((error: unknown) =>
      `${failureOf(error).failure}; check the provider, security.oauth.issuer and security.oauth.ca_file`
    )
    if (problem !== undefined) this.#checksUntilTrial = 0
    if (problem === this.#files.current.signInProblem) return problem
    this.#files.update({ signInProblem: problem })
    if (problem === undefined) this.#logger.info({}, "the console's sign-in works again")
    else this.#logger.error({ reason: problem }, "the console's sign-in has a problem")
    return problem
  }

  async #try (): Promise<string | undefined> {
    const { oauthCaFile, oauthClientSecretFile, oauthClientId } = this.#settings
    const known = this.#files.current.providerAccess
    const keeping = known === undefined ? '' : previousInUse
    const texts = await Promise.all([read(oauthCaFile, decodePem), read(oauthClientSecretFile)])
      .catch((error: Error) => error)
    if (isError(texts)) return texts.message + keeping
    const [ca, secret] = texts
    if (known !== undefined && known.ca === ca && known.secret === secret && this.#checksUntilTrial-- > 0) {
      await IdentityProvider.discover(this.#settings, known)
      return undefined
    }
    // The provider does not say whether it expects the secret by HTTP Basic or in the request body, so try both.
    for (const usesBasic of known?.usesBasic === true ? [true, false] : [false, true]) {
      const providerAccess: ProviderAccess = { ca, secret, usesBasic }
      const provider = await IdentityProvider.discover(this.#settings, providerAccess)
      const isAccepted = await provider.acceptsClient().catch((error: unknown) => {
        // The test request failed, but sign-ins may still work. Use the untested secret if there is no earlier one.
        if (known === undefined) this.#files.update({ providerAccess })
        throw error
      })
      if (!isAccepted) continue
      this.#files.update({ providerAccess })
      this.#checksUntilTrial = checksPerTrial
      if (await provider.acceptsRedirect()) return undefined
      return `the provider rejects the redirect URI ${provider.redirectUri}; register it, or correct http.public_url`
    }
    const proof = secret === undefined ? 'without a secret' : `with the secret in ${oauthClientSecretFile}`
    return `the provider rejects the client ${oauthClientId} ${proof}; check security.oauth.client_id and ` +
      `security.oauth.client_secret_file${known?.secret === secret ? '' : keeping}`
  }
}

const read = async (path: string, decode?: typeof decodePem): Promise<string | undefined> =>
  path === '' ? undefined : (await readSettingFile(path, path, decode)).trim()
