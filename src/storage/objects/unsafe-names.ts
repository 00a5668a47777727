/**
 * Finds the values of a store's documents that must not become paths. A checksum only shows that a document is
 * complete, because any writer of the store can compute one.
 */
import { isPlainId, staysInside } from '../../base/plain-name.ts'

/** JSON has null in place of an infinite number. */
const isNumber = (value: unknown): boolean => typeof value === 'number' || value === null

/** The fields of manifests, drafts and inventories after which folders, segments and objects are named. */
const checks = new Map<string, (value: unknown) => boolean>([
  ['name', staysInside],
  ['index', staysInside],
  ...['id', 'clusterId', 'directoryId', 'topicId'].map(field => [field, isPlainId] as const),
  ...['partition', 'generation', 'firstOffset', 'logStart', 'start', 'end'].map(field => [field, isNumber] as const)
])

/** Describes the first such value at any depth, or returns undefined if there is none. */
export function unsafeNameIn (content: unknown): string | undefined {
  for (const rest = [content]; rest.length > 0;) {
    for (const [field, value] of Object.entries(rest.pop() ?? {})) {
      if (checks.get(field)?.(value) === false) return `its ${field} ${JSON.stringify(value)} cannot be part of a path`
      if (typeof value === 'object') rest.push(value)
    }
  }
  return undefined
}
