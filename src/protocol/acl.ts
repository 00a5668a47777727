/** The fields that the ACL APIs share. */
import { int8, string } from './schema.ts'

/** How a resource name is compared: 3 is literally, and 4 as a prefix. */
const patternType = int8().or(3)

/** The resources that an ACL applies to. */
export const aclResource = { resourceType: int8(), resourceName: string(), patternType }

/** The operation that an ACL allows or denies, and to whom. */
export const aclEntry = { principal: string(), host: string(), operation: int8(), permissionType: int8() }

/** Selects ACLs. A null matches any value. */
export const aclFilter = {
  resourceType: int8(),
  resourceName: string().nullable(),
  patternType,
  principal: string().nullable(),
  host: string().nullable(),
  operation: int8(),
  permissionType: int8()
}
