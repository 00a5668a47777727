/** Opens the stored folders of three secured brokers, and checks all that they hold. */
import type { Test } from 'tap'
import { clusterIo } from '../../../src/backup/cluster/cluster-io.ts'
import { RunningCluster } from '../../../src/backup/cluster/running-cluster.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { clusterAt } from '../../../src/client/cluster/cluster-options.ts'
import { accessAtOnce } from '../0.2.0/access.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Holds } from '../kit/copies.ts'
import { type Clients, install } from '../kit/installation.ts'
import type { Stores } from '../kit/stores.ts'
import { atOnce, type Handles, readContents, twoDaysLater } from './contents.ts'
import { finishMoves } from './moves.ts'

export const archive = new Archive(import.meta.dirname)
export const three = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')

async function notedBackups ({ options }: Clients): Promise<string[]> {
  const cluster = new Cluster(clusterAt(options))
  const { notes } = await new RunningCluster(clusterIo(cluster)).describe().finally(() => cluster.close())
  return notes.map(({ id }) => id)
}

export async function checkThree (t: Test, stores: Stores): Promise<void> {
  const brokers = await install(t, 3, stores.security)
  archive.unpack('three', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: three,
    readContents,
    async first (t, clients) {
      t.same(await notedBackups(clients), [stores.ids.other, stores.ids.late], 'each store has its note')
      await stores.extend(t, clients)
      await finishMoves(t, clients)
      await clients.sdk.admin().createTopic({ name: 'new' })
      t.equal((await clients.sdk.admin().getTopicInfo('new')).replicas, 3, 'the cluster keeps its default')
    },
    atOnce: { ...atOnce, ...accessAtOnce, ...journalsAtOnce(three.busyCount) },
    twoDaysLater
  })
}
