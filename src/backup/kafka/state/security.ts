/** Reads ACLs, quotas and the names of SCRAM users. Kafka returns each of these lists whole or not at all. */
import {
  type Acl,
  type AclFilter,
  Operation,
  PatternType,
  Permission,
  ResourceType
} from '../../../protocol/domain/acl.ts'
import { ErrorCode } from '../../../protocol/domain/error-code.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../protocol/api.ts'
import { describeAcls } from '../../../protocol/apis/describe-acls.ts'
import { describeClientQuotas } from '../../../protocol/apis/describe-client-quotas.ts'
import { describeUserScramCredentials } from '../../../protocol/apis/describe-user-scram-credentials.ts'
import type { Quota } from '../../../security/quota.ts'
import type { KafkaIo } from '../kafka-io.ts'
import { askIfServed, checkRight } from './requests.ts'

/** A list is undefined if the cluster does not serve its request, as some managed services do not. */
export interface KafkaSecurity {
  readonly hasAuthorizer: boolean
  readonly acls: readonly Acl[] | undefined
  /** They may have names that RingMQ does not know. */
  readonly quotas: readonly Quota[] | undefined
  readonly users: readonly string[] | undefined
}

const everyAcl: AclFilter = {
  resourceType: ResourceType.Any,
  resourceName: null,
  patternType: PatternType.Any,
  principal: null,
  host: null,
  operation: Operation.Any,
  permissionType: Permission.Any
}

export async function readSecurity (io: KafkaIo): Promise<KafkaSecurity> {
  const acls = await list('ACLs and all groups', 'Describe', describeAcls, everyAcl)
  const quotas = await list('quotas', 'DescribeConfigs', describeClientQuotas, { components: [], strict: false })
  const users = await list('users', 'Describe', describeUserScramCredentials, { users: null })
  return {
    hasAuthorizer: acls?.errorCode !== ErrorCode.SECURITY_DISABLED,
    acls: acls?.resources.flatMap(({ acls, ...resource }) => acls.map(entry => ({ ...resource, ...entry }))),
    quotas: quotas && (quotas.entries ?? []).map(({ entity, values }) => ({
      entity: Object.fromEntries(entity.map(({ entityType, entityName }) => [entityType, entityName])),
      values: Object.fromEntries(values.map(({ key, value }) => [key, value]))
    })),
    users: users?.results.map(({ user }) => user).sort()
  }

  async function list<A extends AnyApi> (
    what: string,
    operation: string,
    api: A,
    request: RequestToWrite<A>
  ): Promise<ResponseToRead<A> | undefined> {
    const action = `list the ${what}`
    return await io.retrying(action, async () => {
      const response = await askIfServed(io, api, request)
      if (response === undefined) return undefined
      const { errorCode } = response as { errorCode: number }
      if (errorCode !== ErrorCode.SECURITY_DISABLED) checkRight(errorCode, action, `${operation} on the cluster`)
      return response
    })
  }
}
