/** Checks the preconditions of each way to log in, for `security status` and the alert `LoginUnavailable`. */
import type { ListenerConfig } from '../config/listeners.ts'
import { isScram } from './sasl/mechanisms.ts'
import { principalOf } from './caller.ts'
import { type FileContents, previousInUse } from './security-files.ts'
import { spellingProblem } from './subject-spelling.ts'
import type { SecurityTables } from './tables.ts'

const namesShownMax = 10

export interface LoginPolicy {
  readonly listeners: readonly ListenerConfig[]
  /** Whether the console offers a sign-in through the identity provider. */
  readonly hasSignIn: boolean
}

export interface LoginCheck {
  readonly listener: string
  readonly kind: 'password' | 'token' | 'certificate' | 'sign-in'
  /** Why nobody can log in this way, or ''. */
  readonly fault: string
}

export function checkLogins ({ listeners, hasSignIn }: LoginPolicy, files: FileContents): LoginCheck[] {
  const { jwks, jwksProblem = 'the token issuer has not sent its keys yet', signInProblem, tlsLockouts } = files
  const ofSignIn = signInProblem?.endsWith(previousInUse) === true ? undefined : signInProblem
  return listeners.flatMap(({ name, mechanisms, certificate, tls, http }) => {
    const ofTls = tlsLockouts?.listeners.find(({ listener }) => listener === name)?.fault
    const ofAll = tls === 'required' ? ofTls : undefined
    const hasTokens = mechanisms.includes('OAUTHBEARER')
    const ways: Array<[LoginCheck['kind'], isOffered: boolean, fault: string | undefined]> = [
      ['password', mechanisms.some(mechanism => mechanism !== 'OAUTHBEARER'), undefined],
      ['token', hasTokens, jwks === undefined ? jwksProblem : undefined],
      ['certificate', certificate, ofTls ?? tlsLockouts?.certificates],
      ['sign-in', hasSignIn && hasTokens && http !== 'monitoring', ofSignIn]
    ]
    return ways.flatMap(([kind, isOffered, fault]) =>
      isOffered ? { listener: name, kind, fault: ofAll ?? fault ?? '' } : []
    )
  })
}

/** Returns warnings about users who lack a listener's SCRAM mechanism, and misspelled ACL or quota principals. */
export function reviewPrincipals (
  { listeners }: LoginPolicy,
  { users, acls, quotas }: Pick<SecurityTables, 'users' | 'acls' | 'quotas'>
): string[] {
  const lockedOut = listeners.flatMap(({ name, protocol, mechanisms }) => {
    const offered = mechanisms.filter(isScram)
    if (protocol !== 'kafka' || offered.length !== 1 || mechanisms.includes('PLAIN')) return []
    const names = users.values().filter(({ credentials }) => credentials[offered[0]!] === undefined)
      .map(user => user.name).take(namesShownMax).toArray()
    return names.length === 0 ? [] : `listener ${name} needs ${offered[0]}, which some users lack: ${names.join(', ')}`
  })
  const principals = new Set([
    ...acls.values().map(({ principal }) => principal),
    ...quotas.values().map(({ entity }) => principalOf(entity.user ?? ''))
  ])
  const misspelled = principals.values().map(principal => spellingProblem(principal, listeners))
    .filter(problem => problem !== undefined).take(namesShownMax)
  return [...lockedOut, ...misspelled.map(problem => `an ACL or a quota has no effect, because ${problem}`)]
}
