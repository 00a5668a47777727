/**
 * Third-party clients with the consumer protocol of KIP-848, each in its own group, on three brokers with TLS and ACLs.
 * Under load, the groups move from the classic protocol, are redeployed while brokers are killed, and move back.
 *
 * No partition may have two owners, and no record may be lost.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { hasNoLag } from '../../stream-processors/offsets.ts'
import { Rig } from '../../stream-processors/rig.ts'
import { allow } from '../../stream-processors/security.ts'
import { type ClientName, Host } from './host.ts'
import { partitions, Service, topic } from './service.ts'
import { coordinatingPartition, feedNumbers, killLeader, listCounts } from './steps.ts'

export interface GroupsSize {
  readonly clients: readonly ClientName[]
  /** The rolling deployments of each client's consumers. */
  readonly deployments: number
  readonly kills: number
  /** A consumer that stalls for longer is expelled, which its history shows as a partition with two owners. */
  readonly sessionMs: number
  readonly seed: number
}

export async function runGroups (size: GroupsSize): Promise<void> {
  await Host.prepare(size.clients)
  await Rig.run({ ...size, workers: 0, isSecured: true }, async rig => {
    await rig.client.admin().createTopic({ name: topic, partitions })
    const sent = Array<number>(partitions).fill(0)
    const stopFeed = feedNumbers(rig, rig.client, topic, sent)
    const services = size.clients.map(client => new Service(rig, client, sent))

    await Promise.all(services.map(async service => await start(rig, service, size)))
    await deployAndKill(rig, services, size)
    await Promise.all(services.filter(migrates).map(async service => await service.migrate('classic')))

    await stopFeed()
    for (const service of services) {
      await rig.eventually(() => service.history.assertRead(sent))
      await hasNoLag(rig, service.group, [topic])
      await service.stop()
      console.log(
        `${service.group}: ${listCounts({ migrations: migrates(service) ? 2 : 0, ...service.history.counts })}`
      )
    }
  })
}

/** With the classic protocol, @platformatic/kafka keeps its old assignment during a rebalance, so owners overlap. */
const migrates = ({ group }: Service): boolean => group !== 'platformatic'

async function start (rig: Rig, service: Service, { sessionMs }: GroupsSize): Promise<void> {
  const { group } = service
  const rights = [...allow('Topic', topic, 'Read'), ...allow('Group', group, 'Read')]
  const { login } = await rig.security!.addUser(rig, group, 'certificate', rights)
  await rig.client.admin().alterGroup(group, {
    'consumer.session.timeout.ms': String(sessionMs),
    'consumer.heartbeat.interval.ms': '500'
  })
  await service.start(migrates(service) ? 'classic' : 'consumer', login)
  if (migrates(service)) await service.migrate('consumer')
}

/** Each round kills the coordinator of the next group, at a random moment of the round's first deployment. */
async function deployAndKill (
  rig: Rig,
  services: readonly Service[],
  { deployments, kills }: GroupsSize
): Promise<void> {
  const files = services.map(({ file }) => file)
  const progress = async (): Promise<unknown> => await Promise.all(services.map(async each => await each.progresses()))
  const deployedAfter = (round: number): number => Math.ceil(deployments * round / kills)
  for (let round = 1; round <= kills; round++) {
    const victim = coordinatingPartition(services[(round - 1) % services.length]!.group)
    await Promise.all([
      sleep(rig.below(3000)).then(async () => await killLeader(rig, victim, files, progress)),
      ...services.map(async service => {
        for (let done = deployedAfter(round - 1); done < deployedAfter(round); done++) await service.deploy()
        await service.settles('consumer')
      })
    ])
    console.log(listCounts({ 'deployments of each client': deployedAfter(round), 'broker kills': round }))
  }
}
