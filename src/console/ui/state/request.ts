/** Sends requests to the HTTP API, and turns every failure into a problem that the page can show. */
import { type Call, urlOf } from '../text/command.ts'
import { followClock } from './clock.ts'
import { knownDenial, noteRights } from './denials.ts'
import { inFormTerms } from './form-terms.ts'
import { Store } from './store.ts'

/** The login methods that the broker offers, or undefined if no login is needed. Setting this shows the login form. */
export const loginsOffered = new Store<readonly string[] | undefined>(undefined)
/** The address at which a sign-in through the identity provider begins, if the broker has one. */
export const signInUrl = new Store<string | undefined>(undefined)

/** The fields of an RFC 9457 problem that the page uses. */
interface ProblemBody {
  readonly title?: string
  readonly detail?: string
  readonly code?: string
  readonly logins?: readonly string[]
  readonly signIn?: string
}

export class Problem extends Error {
  /** The HTTP status, or 0 if no response arrived. */
  readonly status: number
  readonly code: string | undefined

  constructor (status: number, message: string, code?: string) {
    super(message)
    this.status = status
    this.code = code
  }

  /** Whether the same request may succeed later. */
  get isOutage (): boolean {
    return this.status === 0 || this.status === 429 || this.status >= 500
  }

  static from (error: unknown): Problem {
    return error instanceof Problem ? error : new Problem(0, error instanceof Error ? error.message : String(error))
  }
}

const timeoutMs = 45_000

/** @throws Problem */
export async function send<Result> (call: Call<Result>, signal?: AbortSignal): Promise<Result> {
  const denial = knownDenial(call)
  if (denial !== undefined) throw new Problem(403, denial)
  let response: Response
  let text: string
  try {
    response = await fetch(urlOf(call), {
      method: call.method,
      headers: {
        accept: 'application/json',
        // Without this header, a 401 would make the browser open its own password dialog.
        'x-requested-with': 'fetch',
        ...typeof call.body === 'object' && { 'content-type': 'application/json' }
      },
      body: typeof call.body === 'string' ? call.body : JSON.stringify(call.body),
      cache: 'no-store',
      // A proxy's redirect could turn a change into a GET, whose success would pass for that of the change.
      redirect: call.method === 'GET' ? 'follow' : 'error',
      signal: AbortSignal.any([AbortSignal.timeout(timeoutMs), ...signal ? [signal] : []])
    })
    followClock(response.headers.get('date'))
    text = await response.text()
  } catch {
    const outcome = call.method === 'GET' ? '' : ' The request may or may not have taken effect.'
    throw new Problem(0, `The broker does not respond. Check that it runs and that you can reach it.${outcome}`)
  }
  const body = parsed(text)
  noteRights(call, response.status, body)
  if (response.ok && (body !== undefined || text === '')) return body as Result
  // The body may not be the broker's JSON error, because a proxy in front of the broker may have responded.
  const { title, detail, code, logins, signIn } = (body ?? {}) as ProblemBody
  if (logins !== undefined) signInUrl.set(signIn)
  if (response.status === 401) loginsOffered.set(logins ?? loginsOffered.value ?? ['password'])
  const foreign = `The response (status ${response.status}) is not RingMQ's. Check the proxy in front of it.`
  const message = detail ?? title ?? foreign
  throw new Problem(response.status, inFormTerms(message, response.status), code)
}

function parsed (text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
