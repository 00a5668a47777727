/**
 * A minimal etcd client for discovery. It uses the JSON gateway of the v3 API: keys and values are base64, 64-bit
 * numbers are strings, and every call is a POST. Only this file, etcd-cluster.ts and etcd-registration.ts depend on how
 * etcd works; see decision 11 in docs/internals/decisions/README.md.
 *
 * All endpoints belong to one etcd cluster. A call goes to the endpoint that responded last, and moves to the next if
 * that one is unreachable or has no quorum. A failed call may still have taken effect, so every call is safe to retry.
 *
 * If an etcd user is set, calls carry an auth token, requested for the first call and whenever etcd rejects it.
 */
import http from 'node:http'
import { parseAddress } from '../../base/address.ts'
import { lookupBy, type ResolveHost } from '../../base/destination.ts'
import { exchange } from '../../base/http-exchange.ts'
import { Secret } from '../../base/secret.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'
import { type EtcdAccess, passwordOf, tlsOptionsOf } from './etcd-access.ts'

const responseBytesMax = 4 * 1024 * 1024
/** Node.js fires a longer timer at once. */
const timerMsMax = 2 ** 31 - 1
/** The maximum number of keys that `list` returns. It exceeds the number of brokers in any cluster. */
const keysMax = 10_000

/** A lease id. It has 64 bits, so it is kept as a string. */
export type Lease = string

export interface EtcdIo {
  /** Writes the key unless it exists, and returns the value that it has afterwards. */
  putOnce(key: string, value: string): Promise<string>
  /** Writes a key that is deleted when `lease` ends. Returns false if the lease no longer exists. */
  put(key: string, value: string, lease: Lease): Promise<boolean>
  /** Returns the keys that start with `prefix`, with their values. */
  list(prefix: string): Promise<ReadonlyMap<string, string>>
  grant(seconds: number): Promise<Lease>
  /** Renews a lease. Returns false if it has expired, in which case its keys are gone. */
  keepAlive(lease: Lease): Promise<boolean>
  revoke(lease: Lease): Promise<void>
  /** Aborts the calls in flight. */
  close(): void
}

/** A call to etcd has failed. The message gives the reason for each endpoint. */
export class EtcdError extends Error {
  override name = 'EtcdError'
  /** The gRPC status code of the response, or 0 if there was none or all endpoints failed. */
  readonly code: number
  constructor (message: string, code: number) {
    super(message)
    this.code = code
  }
}

const invalidArgument = 3
const notFound = 5
const permissionDenied = 7
const unauthenticated = 16
/** The status codes that every endpoint would return alike, so that trying the next one is pointless. */
const definite: ReadonlySet<number> = new Set([notFound])

/** The codes that call for a new login: the first for an expired token, the others after users or roles changed. */
const tokenRejections: ReadonlySet<number> = new Set([unauthenticated, invalidArgument, permissionDenied])

const remedies: ReadonlyArray<[pattern: RegExp, remedy: string]> = [
  [/user name is empty|invalid user ID or password/, 'check discovery.etcd.user and discovery.etcd.password_file'],
  [/permission denied/, 'check discovery.etcd.user, whose role needs readwrite on the prefix /ringmq/'],
  [/CommonName of client/, 'use a client certificate without a common name'],
  [/self.signed|unable to (get|verify)/, 'set discovery.etcd.ca_file to the CA of etcd'],
  [/alert (bad certificate|certificate required|unknown ca)/, 'check discovery.etcd.cert_file and key_file']
]

type Json = Readonly<Record<string, unknown>>

export class EtcdClient implements EtcdIo {
  readonly #endpoints: readonly string[]
  readonly #timeoutMs: number
  readonly #access: EtcdAccess
  readonly #lookup: http.RequestOptions['lookup']
  /** Each endpoint has its own auth token, because an etcd server forgets its "simple" tokens when it restarts. */
  readonly #tokens = new Map<string, Secret>()
  readonly #closing = new AbortController()
  #next = 0

  /** @param timeoutMs  the timeout for each endpoint that is tried */
  constructor (endpoints: readonly string[], timeoutMs: number, access: EtcdAccess = {}, resolveHost?: ResolveHost) {
    this.#lookup = resolveHost && lookupBy(async host => await resolveHost(host, timeoutMs))
    this.#access = access
    this.#endpoints = endpoints
    this.#timeoutMs = Math.min(timeoutMs, timerMsMax)
  }

  async putOnce (key: string, value: string): Promise<string> {
    const reply = await this.#call('kv/txn', {
      compare: [{ key: base64(key), target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
      success: [{ request_put: { key: base64(key), value: base64(value) } }],
      failure: [{ request_range: { key: base64(key) } }]
    })
    if (reply.succeeded === true) return value
    const [response] = array(reply.responses)
    const there = [...keyValues(object(response?.response_range)).values()][0]
    if (there === undefined) throw new EtcdError('etcd neither wrote nor found the key', 0)
    return there
  }

  async put (key: string, value: string, lease: Lease): Promise<boolean> {
    return await this.#unlessGone(this.#call('kv/put', { key: base64(key), value: base64(value), lease })) !== undefined
  }

  async list (prefix: string): Promise<ReadonlyMap<string, string>> {
    return keyValues(
      await this.#call('kv/range', { key: base64(prefix), range_end: base64(after(prefix)), limit: String(keysMax) })
    )
  }

  async grant (seconds: number): Promise<Lease> {
    const { ID: lease } = await this.#call('lease/grant', { TTL: String(seconds) })
    if (typeof lease !== 'string') throw new EtcdError('etcd granted no lease', 0)
    return lease
  }

  async keepAlive (lease: Lease): Promise<boolean> {
    // The response is a stream with one message, which has no TTL if the lease has expired.
    const { result } = await this.#call('lease/keepalive', { ID: lease })
    return Number(object(result).TTL ?? 0) > 0
  }

  async revoke (lease: Lease): Promise<void> {
    await this.#unlessGone(this.#call('lease/revoke', { ID: lease }))
  }

  close (): void {
    this.#closing.abort()
  }

  async #unlessGone (call: Promise<Json>): Promise<Json | undefined> {
    try {
      return await call
    } catch (error) {
      if (error instanceof EtcdError && error.code === notFound) return undefined
      throw error
    }
  }

  async #call (path: string, body: Json): Promise<Json> {
    const failures: string[] = []
    const first = this.#next
    for (let tried = 0; tried < this.#endpoints.length; tried++) {
      const index = (first + tried) % this.#endpoints.length
      const endpoint = this.#endpoints[index]!
      try {
        const response = await this.#postAsUser(endpoint, path, body)
        this.#next = index
        return response
      } catch (error) {
        const code = error instanceof EtcdError ? error.code : 0
        if (definite.has(code) || this.#closing.signal.aborted) throw error
        failures.push(`${endpoint}: ${reasonOf(error)}`)
      }
    }
    throw new EtcdError(failures.join('; '), 0)
  }

  async #postAsUser (endpoint: string, path: string, body: Json): Promise<Json> {
    const token = this.#tokens.get(endpoint)
    if (token !== undefined) {
      try {
        return await this.#post(endpoint, path, body, token)
      } catch (error) {
        if (!(error instanceof EtcdError && tokenRejections.has(error.code))) throw error
        this.#tokens.delete(endpoint)
      }
    }
    return await this.#post(endpoint, path, body, await this.#logIn(endpoint))
  }

  /** Logs in. Returns no token if no user is set or etcd's auth is off, so passwords can be deployed in advance. */
  async #logIn (endpoint: string): Promise<Secret | undefined> {
    const { etcdUser: name = '' } = this.#access
    if (name === '') return undefined
    try {
      const password = (await passwordOf(this.#access)).reveal()
      const { token } = await this.#post(endpoint, 'auth/authenticate', { name, password })
      if (typeof token !== 'string') throw new EtcdError('etcd issued no token', 0)
      this.#tokens.set(endpoint, new Secret(token))
      return this.#tokens.get(endpoint)
    } catch (error) {
      if (error instanceof EtcdError && error.message.includes('authentication is not enabled')) return undefined
      throw error
    }
  }

  async #post (endpoint: string, path: string, body: Json, token?: Secret): Promise<Json> {
    const address = endpoint.replace(/^https:\/\//, '')
    const text = JSON.stringify(body)
    const options: http.RequestOptions = {
      ...parseAddress(address)!,
      ...address === endpoint ? {} : await tlsOptionsOf(this.#access),
      lookup: this.#lookup,
      path: `/v3/${path}`,
      headers: {
        'content-type': 'application/json',
        'content-length': Buffer.byteLength(text),
        ...token && { authorization: token.reveal() }
      }
    }
    const { request } = address === endpoint ? http : await import('node:https')
    const late = timeoutSignal(this.#timeoutMs)
    const signal = AbortSignal.any([late, this.#closing.signal])
    // Calls are seconds apart, so connections are not reused.
    const sent = request({ ...options, method: 'POST', agent: false, signal })
    const response = await exchange(sent, { body: text, bytesMax: responseBytesMax }).catch((error: unknown) => {
      throw late.aborted ? new Error(`no response within ${this.#timeoutMs} ms`) : error
    })
    return readResponse(response.status, response.body.toString())
  }
}

function readResponse (status: number, text: string): Json {
  let response: Json
  try {
    response = object(JSON.parse(text))
  } catch {
    // etcd's HTTP gateway rejects client certificates that have a common name, and sends that error as plain text.
    if (text.startsWith('CommonName of client')) throw new Error('the CommonName of client certificates is rejected')
    throw new Error(`not etcd 3.4 or newer: HTTP ${status}`)
  }
  if (status === 200 && response.error === undefined) return response
  // A streaming call has an object in `error`, whose code is `grpc_code` in etcd 3.4 and 3.5, and `code` in 3.6. Other
  // calls have the code and message at the top level. Up to 3.5 they also repeat the message as a string in `error`,
  // which 3.6 omits.
  const error = typeof response.error === 'object' ? object(response.error) : response
  throw new EtcdError(
    String(error.message ?? error.error ?? `HTTP ${status}`),
    Number(error.code ?? error.grpc_code ?? 0)
  )
}

function reasonOf (error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException
  if (code === 'ECONNREFUSED') return 'connection refused'
  const remedy = remedies.find(([pattern]) => pattern.test(message))?.[1]
  return remedy === undefined ? message : `${message.trim()} (${remedy})`
}

const base64 = (text: string): string => Buffer.from(text).toString('base64')
const fromBase64 = (value: unknown): string => typeof value === 'string' ? Buffer.from(value, 'base64').toString() : ''
const object = (value: unknown): Json => typeof value === 'object' && value !== null ? value as Json : {}
const array = (value: unknown): Json[] => Array.isArray(value) ? value.map(object) : []
/** Decodes the keys and values of a range response. etcd omits empty fields. */
const keyValues = (range: Json): Map<string, string> =>
  new Map(array(range.kvs).map(({ key, value }) => [fromBase64(key), fromBase64(value)]))
/** Returns the first key after all keys that start with `prefix`, which must end with a slash. */
const after = (prefix: string): string =>
  prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1)
