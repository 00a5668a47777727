/** Reads the names in a certificate's subject. */
import type { X509Certificate } from 'node:crypto'

/**
 * Returns the subject in the form of RFC 2253. Node escapes the values as that demands, but lists the relative names
 * in the opposite order, one a line, and returns undefined for an empty subject.
 */
export function subjectOf (certificate: X509Certificate): string {
  const lines = (certificate.subject as string | undefined)?.split('\n') ?? []
  return lines.reverse().map(line => line.split(' + ').reverse().join('+')).join(',')
}

/** Returns the common name without escapes, or undefined unless there is exactly one. */
export function commonNameOf (certificate: X509Certificate): string | undefined {
  const names = (certificate.toLegacyObject().subject as { CN?: string | string[] } | undefined)?.CN
  return typeof names === 'string' ? names : undefined
}
