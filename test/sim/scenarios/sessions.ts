/** What happens to partitions while fetch sessions subscribe to them. */
import { anyPrincipal, Operation, PatternType, Permission, ResourceType } from '../../../src/protocol/domain/acl.ts'
import { createAcls } from '../../../src/protocol/apis/create-acls.ts'
import { deleteAcls } from '../../../src/protocol/apis/delete-acls.ts'
import { SessionConsumer } from '../clients/session-consumer.ts'
import { SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import { movePartitions } from '../faults/thread-faults.ts'
import { twoThreads } from '../threads/thread-shape.ts'
import { alone, producers } from './clients.ts'
import type { Scenario } from './scenario.ts'

interface Stage extends Battlefield {
  readonly client: SimClient
  wait(ms: number): void
  /** Returns the number of batches that the consumers get in that time. */
  batchesIn(ms: number): number
}

const consumersCount = 4

/** Plays a story while several consumers, which share subscriptions, follow the main topic. */
const subscribed = (play: (stage: Stage) => void): NonNullable<Scenario['direct']> => field => client => {
  const { world, brokers: servers, clients: net } = field
  const consumers = Array.from(
    { length: consumersCount },
    (_, i) => new SessionConsumer(new SimClient({ name: `session-${i}`, world, net, servers, topic: client.topic }))
  )
  const wait = (ms: number): void => world.run(world.nowMs + ms)
  const batchesIn = (ms: number): number => {
    for (const consumer of consumers) consumer.batches = 0
    wait(ms)
    return consumers.reduce((sum, { batches }) => sum + batches, 0)
  }
  for (const consumer of consumers) consumer.start()
  wait(2000)
  play({ ...field, client, wait, batchesIn })
  if (batchesIn(6000) === 0) world.violate('Liveness', 'the sessions get no more batches')
  for (const consumer of consumers) consumer.stop()
}

function withdrawRight ({ world, client, wait, batchesIn }: Stage): void {
  const acl = {
    resourceType: ResourceType.Topic,
    resourceName: client.topic,
    patternType: PatternType.Literal,
    principal: anyPrincipal,
    host: '*',
    operation: Operation.Read,
    permissionType: Permission.Deny
  }
  client.call(client.anyServer(), createAcls, 3, { creations: [acl] }, response => {
    if (response?.results[0]?.errorCode !== 0) world.violate('ScriptPlayed', `no ACL: ${JSON.stringify(response)}`)
  })
  wait(50)
  if (batchesIn(3000) > 0) {
    world.violate('SubscriptionsMissNothing', 'a session gets batches after it has lost its right')
  }
  client.call(client.anyServer(), deleteAcls, 3, { filters: [acl] }, () => {})
}

const slow = { producers: producers(1, 500), consumers: 0, partitions: 2 }

export const sessions = {
  'watched-move': {
    story: 'partitions go through a move between threads while sessions subscribe to them',
    shape: { ...alone, ...slow, threads: twoThreads },
    script: [],
    direct: subscribed(stage => movePartitions(stage, stage.brokers[0]!))
  },
  'watched-election': {
    story: 'the leader changes twice while a session subscribes to its partition',
    shape: { producers: slow.producers },
    hasSessions: true,
    script: [{ handTo: 'second' }, { waitMs: 4000 }, { handTo: 'third' }, { waitMs: 4000 }]
  },
  'watched-revocation': {
    story: 'an ACL denies a topic for a while, to which sessions subscribe',
    shape: { ...alone, ...slow, config: { securityMode: 'migrate', securityDir: '/unread' } },
    script: [],
    direct: subscribed(withdrawRight)
  }
} as const satisfies Record<string, Scenario>
