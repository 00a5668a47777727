/**
 * Two teams on one secured broker. Blue owns the scene's names inside, and red those outside. Each kind of user has
 * the rights of the one before it, and more.
 */
import { connect } from 'node:net'
import type { Test } from 'tap'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { aclsOfRole, clusterPattern, patternOf } from '../../../src/cli/acl/roles.ts'
import { retryNames } from '../../../src/client/retries/retry-names.ts'
import type { Acl } from '../../../src/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { Stage } from '../../client/security/stage.ts'
import { apiOf, okOf } from '../../console/api/kit.ts'
import { LineClient } from '../../net/beanstalk/line-client.ts'
import { until } from '../../support/until.ts'
import { fixedListener, jobLeader, portOf } from '../job-kit.ts'
import { openSecuredBroker, securityFolder } from '../kit.ts'
import { connectAs, createUsers, sharedPassword } from '../raw-users.ts'
import { Scene } from '../rights/scene.ts'

export const [blue, red] = ['team-inside', 'team-outside']

/**
 * An `app` has the roles of `ringmq acl grant`, and a `lead` all rights on the names of its team. Only an `operator`
 * has rights on the cluster.
 */
export type Member = `${'blue' | 'red'}-${'app' | 'lead'}` | 'operator'
export const intruders = ['red-app', 'red-lead'] as const
const members: readonly Member[] = [...intruders, 'blue-app', 'blue-lead', 'operator']

/** One request for something of blue's, or of the cluster. */
export interface Probe {
  readonly title: string
  /** `nobody` for a request that any user may send. */
  readonly owner: 'blue' | 'cluster' | 'nobody'
  /** Sets up what the request names, and returns a function that sends it. */
  prepare(member: Member): Promise<() => Promise<Outcome>>
}

export interface Outcome {
  /** A request that fails for another reason than its rights proves nothing. */
  readonly verdict: 'served' | 'refused' | 'failed'
  readonly request: string
  readonly response: string
  /** The fields of a line that the audit log must have. */
  readonly audit?: Readonly<Record<string, string | undefined>> | undefined
}

function aclsOf (member: Member, user: string): Acl[] {
  const name = member.startsWith('red') ? red : blue
  const principal = `User:${user}`
  const [topic, group, tube] = [[name], [name], [`${name}*`]]
  const prefix = member === 'operator' ? 'team-*' : `${name}*`
  const owned = member.endsWith('app') ? [] : [
    ...(['Topic', 'Group', 'TransactionalId'] as const).map(type => patternOf(type, prefix)),
    member === 'operator' ? clusterPattern : patternOf('Topic', `:tube:${prefix}`)
  ]
  return [
    ...aclsOfRole('producer', { principal, topic, tube, transactionalId: [name] }),
    ...(['consumer', 'retrying-consumer', 'redrive'] as const).flatMap(role =>
      aclsOfRole(role, { principal, topic, group })
    ),
    ...(['worker', 'submitter'] as const).flatMap(role => aclsOfRole(role, { principal, tube })),
    ...owned.map(pattern => ({ principal, operation: 'All' as const, ...pattern }))
  ]
}

export type Teams = Awaited<ReturnType<typeof openTeams>>

/** With one thread, users and ACLs are in effect once the administrator has its response. */
export async function openTeams (t: Test) {
  const [folder, logDir] = [await securityFolder(t), await temporaryFolder(t)]
  const listeners = members.map(member => fixedListener(member, 'jobs', member))
  const broker = await openSecuredBroker(t, folder, {
    threads: 1,
    httpConsole: 'auto',
    logFlush: 'os',
    monitorIntervalMs: 10_000,
    logDir,
    listeners
  })
  const scene = await Scene.open(broker.address, folder, 'team', [])
  t.teardown(() => scene.close())
  await jobLeader([scene.admin])
  const stage = new Stage(t, broker.address, folder)
  const addUser = async (member: Member, user: string = member): Promise<void> => {
    await createUsers(scene.admin, [user])
    await stage.admin.createAcls(aclsOf(member, user))
  }
  const reconnect = async (member: Member): Promise<RawClient> => {
    const client = await connectAs(member, broker.address, folder)
    t.teardown(() => client.close())
    return client
  }
  const kafka = {} as Record<Member, RawClient>
  for (const member of members) {
    await addUser(member)
    kafka[member] = await reconnect(member)
  }
  const beanstalkd = (member: Member): LineClient => {
    const client = new LineClient(connect(portOf(broker, member), '127.0.0.1'))
    t.teardown(() => client.socket.destroy())
    return client
  }
  const httpLogin = (user: string) => ({ ca: folder.ca, auth: `${user}:${sharedPassword}` })
  const login = (member: Member) => ({ brokers: broker.address, ...folder.login(member, sharedPassword) })
  const asBlue = okOf(apiOf(broker.address, httpLogin('blue-lead')))
  const sdk = stage.connect(t, login('blue-app'))

  // The scene has two messages, and the group has read one. The other and this one become dead letters.
  await asBlue(`POST /topics/${blue}/messages?partition=0&key=k`, 'secret')
  const consumer = sdk.retryingConsumer({ group: blue, topics: [blue], retry: { maxRetries: 0 }, onError: () => {} })
  const running = consumer.forEach(() => {
    throw new Error('secret')
  })
  await until(async () => (await asBlue(`GET /groups/${blue}`)).partitions[0]?.committed === 3)
  await until(async () => (await asBlue(`GET /dead-letters/${blue}/${blue}/letters`)).items.length === 2)
  await sdk.close()
  await running
  // A partition loads its schedules with the first request for them.
  await until(async () =>
    !(await stateOfBlue(scene)).join().includes(`"errorCode":${ErrorCode.NOT_LEADER_OR_FOLLOWER},`)
  )
  return { broker, folder, stage, logDir, scene, kafka, asBlue, addUser, reconnect, beanstalkd, httpLogin, login }
}

/** These fields change with time alone. */
const unsteady = new Set(['oldestReadyMs', 'pauseLeftMs', 'using', 'watching'])

/** Returns all that blue has, and the settings of the cluster that could harm it. */
export async function stateOfBlue ({ admin }: Scene): Promise<string[]> {
  const isBlue = ({ name }: { name: string | null }): boolean => name!.startsWith(blue)
  const offsets = (timestamp: number) =>
    [blue, retryNames(blue, blue).deadLetters].map(name => ({
      name,
      partitions: [0, 1].map(index => ({ index, timestamp }))
    }))
  const pending = { limit: 100, topics: [{ name: blue, partitions: [{ index: 0 }, { index: 1 }] }] }
  const parts = await Promise.all([
    admin.call(apis.metadata, 12, { topics: null }).then(({ topics }) =>
      topics.filter(isBlue).map(({ topicId, partitions }) => [topicId, partitions.length])
    ),
    admin.call(apis.describeConfigs, 4, { resources: [{ resourceType: 2, resourceName: blue }] }),
    ...[-1, -2].map(async timestamp => await admin.call(apis.listOffsets, 7, { topics: offsets(timestamp) })),
    admin.call(apis.offsetFetch, 7, { groupId: blue, topics: null }),
    admin.call(apis.describeGroups, 5, { groups: [blue] }),
    admin.call(apis.describeTransactions, 0, { transactionalIds: [blue] }),
    admin.call(apis.delayedList, 0, pending),
    admin.call(apis.halfState, 0, pending).then(({ topics }) => topics[0]!.partitions.map(one => one.messages.length)),
    admin.call(apis.scheduleList, 0, { topic: blue }),
    admin.call(apis.scheduleList, 0, { tube: blue }),
    admin.call(apis.jobTubes, 0, {}).then(({ tubes }) => tubes.filter(isBlue)),
    admin.call(apis.describeClientQuotas, 1, { components: [], strict: false })
  ])
  return parts.map(part => JSON.stringify(part, (key, value) => unsteady.has(key) ? undefined : value))
}
