/** Helpers that the Redis and MySQL connections share. */
import { RingMQError } from '../../client/errors/error.ts'

/** Returns the error for `onConnectionFailed`. */
export const connectionFailure = (address: string, { message, cause }: RingMQError): RingMQError =>
  new RingMQError('UNAVAILABLE', `cannot connect to ${address} (${message})`, { canRetry: true, cause })

/** Whether TLS has rejected the server's certificate. A retry does not help. */
export const isCertificateProblem = (error: unknown): boolean => /certificate/i.test((error as Error).message)

/**
 * Returns the error's message or else its code. ECONNREFUSED has an empty message if the host has several addresses.
 */
export function messageOf (error: unknown): string {
  const { message, code } = error as { message: string, code?: string }
  return message === '' ? String(code) : message
}

/** Returns undefined if the text is not a URL, has a `%` that drivers cannot decode, or a cut password. */
export function parsedUrl (text: unknown): URL | undefined {
  try {
    const url = new URL(text as string)
    for (const part of [url.username, url.password]) decodeURIComponent(part)
    // After `user:12?ab@host` the user counts as the host, and drivers would quote the rest of the password.
    const isCut = url.username + url.password === '' &&
      [url.pathname, url.hash, ...url.searchParams.keys()].join().includes('@')
    return typeof text === 'string' && !isCut ? url : undefined
  } catch {
    return undefined
  }
}
