/** Users, their ACLs and their connections, for the raw client. All of it works with Apache Kafka too. */
import {
  type Acl,
  type Operation,
  PatternType,
  Permission,
  ResourceType,
  wildcard
} from '../../src/protocol/domain/acl.ts'
import { errorName } from '../../src/protocol/domain/error-code.ts'
import { apis } from '../../src/protocol/apis.ts'
import { iterationsMin, randomSalt, saltPassword } from '../../src/security/sasl/scram-keys.ts'
import { adminUser } from '../../src/security/caller.ts'
import { RawClient } from '../support/raw-client.ts'
import type { SecurityFolder } from './kit.ts'
import { logIn } from './raw-login.ts'

const mechanism = 'SCRAM-SHA-256'
export const sharedPassword = 'the password of all test users'

function assertSuccess (what: string, results: ReadonlyArray<{ readonly errorCode: number }>): void {
  const failed = results.find(({ errorCode }) => errorCode !== 0)
  if (failed !== undefined) throw new Error(`${what}: ${errorName(failed.errorCode)}`)
}

export async function createUsers (admin: RawClient, names: readonly string[]): Promise<void> {
  const salting = { salt: randomSalt(), iterations: iterationsMin }
  const saltedPassword = await saltPassword(mechanism, sharedPassword, salting)
  const upsertions = names.map(name => ({ name, mechanism: 1, ...salting, saltedPassword }))
  const { results } = await admin.call(apis.alterUserScramCredentials, 0, { deletions: [], upsertions })
  assertSuccess('creating users', results)
}

export function allowing (
  user: string,
  operation: Operation,
  resourceName: string,
  type: ResourceType = ResourceType.Topic
): Acl {
  return {
    resourceType: type,
    resourceName,
    patternType: PatternType.Literal,
    principal: `User:${user}`,
    host: wildcard,
    operation,
    permissionType: Permission.Allow
  }
}

export async function createAcls (admin: RawClient, creations: readonly Acl[]): Promise<void> {
  assertSuccess('creating ACLs', (await admin.call(apis.createAcls, 3, { creations })).results)
}

export async function deleteAcls (admin: RawClient, filters: readonly Acl[]): Promise<void> {
  assertSuccess('deleting ACLs', (await admin.call(apis.deleteAcls, 3, { filters })).results)
}

/** @param user  the administrator, or one that {@link createUsers} has created */
export async function connectAs (user: string, address: string, folder: SecurityFolder): Promise<RawClient> {
  const client = await RawClient.connectTls(address, { ca: folder.ca })
  try {
    const password = user === adminUser ? folder.adminPassword : sharedPassword
    assertSuccess('the login', [await logIn(client, mechanism, user, password)])
    return client
  } catch (error) {
    client.close()
    throw error
  }
}
