/** What the courses in this folder need of a simulation. */
import { Admin } from '../clients/admin.ts'
import { Caller } from '../clients/caller.ts'
import type { Ledger } from '../clients/ledger.ts'
import { SimClient } from '../clients/sim-client.ts'
import type { Battlefield } from '../faults/fault-kind.ts'
import type { Nemesis } from '../nemesis.ts'
import type { Shape } from '../swarm.ts'
import type { Watch } from '../watch.ts'

export interface Cluster extends Battlefield {
  readonly shape: Shape
  readonly watch: Watch
  readonly nemesis: Nemesis
  readonly ledger: Ledger
}

/** Returns a client that waits as long for a response as the general shape's clients do. */
export function connect ({ world, clients: net, brokers: servers }: Cluster, name: string, topic: string): Caller {
  const caller = new Caller(new SimClient({ name, world, net, servers, topic }), name)
  caller.client.patienceMs = Infinity
  return caller
}

/** Creates the caller's topic. */
export async function createTopic ({ shape, ledger }: Cluster, caller: Caller, partitions: number, settings = {}) {
  const admin = new Admin(caller.client, ledger)
  const configs = Object.entries({ 'min.insync.replicas': shape.insyncMin, ...settings })
    .map(([name, value]) => ({ name, value: String(value) }))
  await new Promise<void>(resolve => admin.createTopic({ partitions, replicas: shape.replicas, configs }, resolve))
}
