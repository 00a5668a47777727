/** The fields that the ACL APIs share. Version 1 of each API adds the pattern type, which is "literal" before. */
import { int8, string } from './schema.ts'

const patternType = int8().since(1).or(3)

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
