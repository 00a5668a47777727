/** The sets of ACLs with which requests are tried, and a plain model of the rights that each set gives. */
import {
  type Acl,
  clusterResource,
  Operation,
  PatternType,
  Permission,
  ResourceType,
  tubeResource,
  wildcard
} from '../../../src/protocol/domain/acl.ts'

const operations = {
  Topic: ['Read', 'Write', 'Create', 'Delete', 'Alter', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  Group: ['Read', 'Delete', 'Describe', 'DescribeConfigs', 'AlterConfigs'],
  TransactionalId: ['Write', 'Describe'],
  Cluster: [
    'Create',
    'Delete',
    'Alter',
    'Describe',
    'ClusterAction',
    'DescribeConfigs',
    'AlterConfigs',
    'IdempotentWrite'
  ],
  Tube: ['Read', 'Write', 'Delete', 'Alter', 'Describe']
} as const
type Kind = keyof typeof operations

/** Such as `Topic Read`. */
export type Right = { [K in Kind]: `${K} ${typeof operations[K][number]}` }[Kind]

const allRights = Object.entries(operations).flatMap(([kind, all]) => all.map(one => `${kind} ${one}` as Right))
const kinds = Object.keys(operations)

/** The ACLs of one user. They apply to the cluster, and to the resources whose names begin with one prefix. */
export interface Grant {
  readonly title: string
  /** Each is a right, or such as `Topic All`. */
  readonly allowed: readonly string[]
  readonly denied?: readonly string[]
  /** The host of the ACLs that allow. Default: all. */
  readonly host?: string
}

export function only (rights: readonly Right[]): Grant {
  return { title: rights.length === 0 ? 'no right' : rights.toSorted().join(' + '), allowed: rights }
}

const everything = kinds.map(kind => `${kind} All`)
export const allGranted: Grant = { title: 'all rights', allowed: everything }

/** Every right alone, and all rights but that one. */
export const commonGrants: readonly Grant[] = [
  only([]),
  allGranted,
  { title: 'all rights, from another host', allowed: everything, host: '192.0.2.1' },
  ...allRights.map(right => only([right])),
  ...allRights.map(right => ({ title: `all but ${right}`, allowed: everything, denied: [right] }))
]

export function holds ({ allowed, denied = [], host }: Grant, right: Right): boolean {
  const [kind, operation] = right.split(' ')
  const implying = { Describe: ['Read', 'Write', 'Delete', 'Alter'], DescribeConfigs: ['AlterConfigs'] }[operation!]
  return host === undefined && !denied.includes(right) &&
    [operation, 'All', ...implying ?? []].some(one => allowed.includes(`${kind} ${one}`))
}

export function aclsOf ({ allowed, denied = [], host = wildcard }: Grant, principal: string, prefix: string): Acl[] {
  const aclOf = (right: string, permissionType: number): Acl => {
    const [kind, operation] = right.split(' ') as [Kind, keyof typeof Operation]
    return {
      resourceType: ResourceType[kind === 'Tube' ? 'Topic' : kind],
      resourceName: kind === 'Cluster' ? clusterResource : kind === 'Tube' ? tubeResource(prefix) : prefix,
      patternType: kind === 'Cluster' ? PatternType.Literal : PatternType.Prefixed,
      principal,
      host,
      operation: Operation[operation],
      permissionType
    }
  }
  return [
    ...allowed.map(right => aclOf(right, Permission.Allow)),
    ...denied.map(right => aclOf(right, Permission.Deny))
  ]
}
