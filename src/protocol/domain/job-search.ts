/** Matches jobs against a search text. Brokers and all storage backends use this code, so their results agree. */
import { bufferOf } from '../../base/buffers.ts'
import { holdsInAnySpelling } from '../../base/text/json-escapes.ts'

export const searchBounds = {
  textBytesMax: 1024,
  /** A search runs in steps. A step ends after examining this many jobs, or `stepBytesMax` bytes of job bodies. */
  stepJobsMax: 1000,
  stepBytesMax: 4 * 2 ** 20
} as const

const folded = (text: string): string => text.normalize().toUpperCase()

/** Returns a test for jobs whose body or last error contains the text, in upper or lower case. */
export function jobMatcher (text: string): (body: Uint8Array, lastError?: string) => boolean {
  const wanted = folded(text)
  const contains = (content: string): boolean => folded(content).includes(wanted)
  return (body, lastError = '') => contains(lastError) || holdsInAnySpelling(String(bufferOf(body)), contains)
}
