/** Formats ACLs as a table. ACLs that differ only in their operation are printed on one line. */
import { Table } from '../terminal/table.ts'
import { keyOf, looksLikePrefix, resourceOf, type WholeAcl } from './acl-flags.ts'
import type { Pattern } from './roles.ts'

export function resourceAsText (pattern: Pattern): string {
  const { kind, name } = resourceOf(pattern)
  return `${kind} ${name}${looksLikePrefix(pattern) ? ' (literal)' : ''}`.trimEnd()
}

export const sorted = (acls: readonly WholeAcl[]): WholeAcl[] => acls.toSorted((a, b) => keyOf(a) < keyOf(b) ? -1 : 1)

export function aclsAsText (acls: readonly WholeAcl[]): string {
  const table = new Table(['principal', 'permission', 'operations', 'resource', 'from host'])
  for (const alike of Map.groupBy(sorted(acls), acl => keyOf({ ...acl, operation: 'All' })).values()) {
    const first = alike[0]!
    const operations = alike.map(({ operation }) => operation).join(', ')
    table.push([first.principal, first.permission, operations, resourceAsText(first), first.host])
  }
  return table.toString()
}
