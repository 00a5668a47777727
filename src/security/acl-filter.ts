/** Validates ACLs and their filters as Kafka does, and selects the ACLs that a filter matches. */
import {
  type Acl,
  type AclFilter,
  clusterResource,
  isTubeResource,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  wildcard
} from '../protocol/domain/acl.ts'
import { aclKey, nameLengthMax, type SecurityTables } from './tables.ts'

/** Returns why this ACL cannot be stored, or undefined if it can. */
export function aclProblem (acl: Acl): string | undefined {
  const problem = filterProblem(acl)
  if (problem !== undefined) return problem
  if (!isOneAcl(acl)) return 'only a filter can have the values Any and Match'
  if (acl.resourceName === '') return 'the resource name is empty'
  if (acl.resourceType === ResourceType.Cluster && acl.resourceName !== clusterResource) {
    return `the only valid name of the cluster resource is ${clusterResource}`
  }
  return acl.principal.includes(':') ? undefined : 'a principal has a type and a name, such as User:alice'
}

/** Returns why this filter is invalid, or undefined if it is valid. */
export function filterProblem (filter: AclFilter): string | undefined {
  if (!isIn(ResourceType, filter.resourceType)) return 'the resource type is unknown'
  if (!isIn(PatternType, filter.patternType)) return 'the pattern type is unknown'
  if (!isIn(Operation, filter.operation)) return 'the operation is unknown'
  if (!isIn(Permission, filter.permissionType)) return 'the permission type is unknown'
  return [filter.resourceName, filter.principal, filter.host].some(text => text !== null && text.length > nameLengthMax)
    ? `a resource name, principal or host has at most ${nameLengthMax} characters`
    : undefined
}

/** Whether the filter names a single ACL, which {@link aclsMatching} finds without a scan. */
export function isOneAcl (filter: AclFilter): filter is Acl {
  const { resourceType, resourceName, patternType, principal, host, operation, permissionType } = filter
  return resourceName !== null && principal !== null && host !== null && resourceType !== ResourceType.Any &&
    (patternType === PatternType.Literal || patternType === PatternType.Prefixed) && operation !== Operation.Any &&
    permissionType !== Permission.Any
}

/** Returns the ACLs that the filter matches. */
export function aclsMatching (
  filter: AclFilter,
  { acls, separatesTubes }: Pick<SecurityTables, 'acls' | 'separatesTubes'>
): Acl[] {
  if (!isOneAcl(filter)) return acls.values().filter(acl => matches(filter, acl, separatesTubes)).toArray()
  const acl = acls.get(aclKey(filter))
  return acl === undefined ? [] : [acl]
}

function matches (filter: AclFilter, acl: Acl, separatesTubes: boolean): boolean {
  return (filter.principal === null || filter.principal === acl.principal) &&
    (filter.host === null || filter.host === acl.host) &&
    (filter.operation === Operation.Any || filter.operation === acl.operation) &&
    (filter.permissionType === Permission.Any || filter.permissionType === acl.permissionType) &&
    (filter.resourceType === ResourceType.Any || filter.resourceType === acl.resourceType) &&
    matchesPattern(filter, acl, separatesTubes)
}

function matchesPattern ({ patternType, resourceName: name }: AclFilter, acl: Acl, separatesTubes: boolean): boolean {
  if (patternType !== PatternType.Match) {
    return (patternType === PatternType.Any || patternType === acl.patternType) &&
      (name === null || name === acl.resourceName)
  }
  if (name === null) return true
  return acl.patternType === PatternType.Prefixed
    ? name.startsWith(acl.resourceName)
    : acl.resourceName === name ||
      (acl.resourceName === wildcard && !(separatesTubes && isTubeResource(acl.resourceType, name)))
}

const isIn = (table: Readonly<Record<string, number>>, code: number): boolean => Object.values(table).includes(code)
