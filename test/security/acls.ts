/** ACLs and verifiers for tests. */
import { type Acl, Operation, PatternType, Permission, ResourceType } from '../../src/protocol/domain/acl.ts'
import { verifierOf } from '../../src/security/sasl/scram-keys.ts'

/** Allows alice to read the topic `orders` from anywhere, unless `fields` say otherwise. */
export function aclOf (fields: Partial<Acl> = {}): Acl {
  return {
    resourceType: ResourceType.Topic,
    resourceName: 'orders',
    patternType: PatternType.Literal,
    principal: 'User:alice',
    host: '*',
    operation: Operation.Read,
    permissionType: Permission.Allow,
    ...fields
  }
}

export const verifier = verifierOf('SCRAM-SHA-256', new Uint8Array(32), { salt: Uint8Array.of(1), iterations: 4096 })
