/** Reads from a schema registry over HTTP. It calls only the configured instances, so it follows no redirect. */
import http from 'node:http'
import https from 'node:https'
import { isErrorNamed } from '../../base/host/realms.ts'
import { exchange, ResponseTooLarge } from '../../base/http-exchange.ts'
import { decodePem } from '../../base/text/text-encoding.ts'
import { endsWithin, sleep } from '../../client/timers.ts'
import { instancesOf, type RegistryAccess } from '../../config/registry-settings.ts'
import { readSettingFile } from '../../config/setting-file.ts'

const responseBytesMax = 4 * 2 ** 20
const connectionsMax = 8
/** While a registry is deployed, single requests fail. One such failure would leave many messages undecoded. */
const retryPausesMs = [20, 200]
/** All instances are asked within this time if none responds. It is half of what a page of the console waits. */
const failOverMs = 1000

/** The text is meant for users. It quotes neither the login nor the registry's response. */
export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  readonly problem: 'notFound' | 'denied' | 'unreachable'

  constructor (what: string, problem: RegistryError['problem'] = 'unreachable') {
    super(`the schema registry ${what}`)
    this.problem = problem
  }
}

/** A failure that the next request may not meet. */
class TransientError extends RegistryError {}
export const isTransient = (error: unknown): boolean => error instanceof TransientError

export const tooSlow = 'has not responded in time'

interface Instance {
  readonly url: URL
  readonly agent: http.Agent
}

export class RegistryClient {
  readonly #access: RegistryAccess
  /** The instance that has responded last comes first. */
  #instances: readonly Instance[]

  constructor (access: RegistryAccess) {
    this.#access = access
    this.#instances = instancesOf(access.url).map(address => {
      const url = new URL(address)
      const { Agent } = url.protocol === 'https:' ? https : http
      // An idle connection is closed soon, before the server or a firewall would drop it.
      return { url, agent: new Agent({ keepAlive: true, timeout: 1000, maxSockets: connectionsMax }) }
    })
  }

  /**
   * Asks the next instance as soon as one fails or is late. A late one is still awaited, because all may be slow. As in
   * Confluent's clients, a response such as "not found" or "denied" holds for all instances.
   * @param what  names the resource if the registry lacks it
   * @throws RegistryError
   */
  async get (path: string, what: string, deadline: AbortSignal): Promise<unknown> {
    const [instances, answered] = [this.#instances, new AbortController()]
    const signal = AbortSignal.any([deadline, answered.signal])
    const attempts: Array<Promise<void>> = []
    let outcome: Promise<unknown> | undefined
    for (const instance of instances) {
      const response = this.#getFrom(instance, path, what, signal)
      outcome ??= response
      attempts.push(
        response.then(() => false, isTransient).then(hasFailed => {
          if (hasFailed || answered.signal.aborted) return
          outcome = response
          this.#instances = [instance, ...instances.filter(other => other !== instance)]
          answered.abort()
        })
      )
      await endsWithin(attempts.at(-1)!, failOverMs / instances.length)
      if (signal.aborted) break
    }
    await Promise.all(attempts)
    return await outcome
  }

  async #getFrom (instance: Instance, path: string, what: string, signal: AbortSignal): Promise<unknown> {
    for (const pauseMs of retryPausesMs) {
      try {
        return await this.#getOnce(instance, path, what, signal)
      } catch (error) {
        if (!isTransient(error) || signal.aborted) throw error
        await sleep(pauseMs, signal)
      }
    }
    return await this.#getOnce(instance, path, what, signal)
  }

  async #getOnce ({ url, agent }: Instance, path: string, what: string, signal: AbortSignal): Promise<unknown> {
    try {
      const request = http.request(url, {
        ...await this.#credentials(),
        path: `${url.pathname.replace(/\/+$/, '')}/${path}`,
        agent,
        signal
      })
      const { status, body } = await exchange(request, { bytesMax: responseBytesMax, signal })
      const text = body.toString()
      checkStatus(status, what, text)
      return JSON.parse(text)
    } catch (error) {
      if (error instanceof RegistryError) throw error
      if (error instanceof ResponseTooLarge) {
        throw new RegistryError(`has sent more than ${responseBytesMax / 2 ** 20} MiB`)
      }
      if (isErrorNamed(error, 'SyntaxError')) throw notConfluent()
      const { code, name } = error as NodeJS.ErrnoException
      throw new TransientError(signal.aborted ? tooSlow : `cannot be reached (${code ?? name})`)
    }
  }

  /** Reads the files for each request, so that they can be renewed without a restart. */
  async #credentials (): Promise<https.RequestOptions> {
    const { user, password, passwordFile, tokenFile, caFile, certFile, keyFile, tls, headers } = this.#access
    const [secret = password, token = this.#access.token, ca = tls?.ca, cert = tls?.cert, key = tls?.key] =
      await Promise.all([
        read('password', passwordFile),
        read('token', tokenFile),
        read('ca', caFile, decodePem),
        read('cert', certFile, decodePem),
        read('key', keyFile, decodePem)
      ])
    const accept = 'application/vnd.schemaregistry.v1+json, application/json'
    return {
      headers: { ...headers, accept, 'user-agent': 'ringmq', ...token && { authorization: `Bearer ${token}` } },
      ...user && { auth: `${user}:${secret ?? ''}` },
      ca,
      cert,
      key,
      allowPartialTrustChain: ca !== undefined,
      ...tls?.checksHost === false && { checkServerIdentity: () => undefined }
    }
  }
}

export const notConfluent = (): RegistryError =>
  new RegistryError("does not respond like Confluent's API; check the path in its address")

async function read (name: string, path: string | undefined, decode?: typeof decodePem): Promise<string | undefined> {
  try {
    return path ? (await readSettingFile(`schema_registry.${name}_file`, path, decode)).trim() : undefined
  } catch (error) {
    throw new RegistryError(`was not asked, because ${(error as Error).message}`, 'denied')
  }
}

function checkStatus (status: number, what: string, body: string): void {
  if (status === 200) return
  if (status === 404) {
    // For an unknown path, a registry gives the code 404 or 0.
    throw /"error_code"\s*:\s*404\d\d/.test(body) ? new RegistryError(`has no ${what}`, 'notFound') : notConfluent()
  }
  if (status === 401 || status === 403) {
    throw new RegistryError(`denies access to ${what} (status ${status}); check the login`, 'denied')
  }
  if (status >= 500 || status === 408 || status === 429) throw new TransientError(`responds with status ${status}`)
  throw new RegistryError(`responds with status ${status}${status < 400 ? '; redirects are not followed' : ''}`)
}
