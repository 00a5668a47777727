/** A cluster whose clients only send delayed messages: no other load hides what these do, or keeps partitions awake. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type RandomSource, seededRandom } from '../../../../src/base/prng.ts'
import { freePort } from '../../../support/ports.ts'
import { Cluster } from '../../../support/cluster.ts'
import { ClusterClient } from '../../../support/cluster-client.ts'
import { SmallDisk } from '../disks.ts'
import { type RoundOptions, Skipped } from '../round.ts'
import { Topic } from './topic.ts'

export interface StageOptions extends Pick<RoundOptions, 'network' | 'seed' | 'root' | 'messages' | 'say'> {
  /** Each broker has a small disk of its own. */
  readonly smallDisks: boolean
  readonly flags?: readonly string[] | undefined
}

const defaultPartitions = 6
const smallDiskBytes = 192 << 20
const healthyMsMax = 60_000

export class Stage implements AsyncDisposable {
  readonly cluster: Cluster
  readonly random: RandomSource
  readonly options: StageOptions
  readonly disks: readonly SmallDisk[]
  /** Of each broker, for clients of beanstalkd. */
  readonly jobsPorts: readonly number[]
  readonly #folder: string
  /** Brokers killed, disks filled. */
  faults = 0

  private constructor (
    cluster: Cluster,
    folder: string,
    disks: readonly SmallDisk[],
    jobsPorts: readonly number[],
    options: StageOptions
  ) {
    this.cluster = cluster
    this.#folder = folder
    this.disks = disks
    this.jobsPorts = jobsPorts
    this.options = options
    this.random = seededRandom(options.seed)
  }

  /** @throws Skipped  where small disks are not permitted */
  static async open (options: StageOptions): Promise<Stage> {
    const { network, root, seed, smallDisks } = options
    const folder = await mkdtemp(join(tmpdir(), 'ringmq-delayed-'))
    const dataDir = (i: number): string => join(folder, `broker-${i + 1}`)
    const disks: SmallDisk[] = []
    const clean = async (): Promise<void> => {
      for (const disk of disks) disk.unmount()
      await rm(folder, { recursive: true, force: true, maxRetries: 5 })
    }
    try {
      for (const i of smallDisks ? network.places.keys() : []) {
        const disk = SmallDisk.mount(dataDir(i), smallDiskBytes)
        if (typeof disk === 'string') throw new Skipped(`no small disk can be mounted here: ${disk}`)
        disks.push(disk)
      }
      const flags = ['--threads', String(1 + seed % 2), '--log-flush', 'os', '--log-segment-bytes', '16MiB']
      const jobsPorts = await Promise.all(network.places.map(freePort))
      const cluster = await Cluster.start({
        network,
        folder,
        root,
        flags: [...flags, ...options.flags ?? []],
        each: i => ({ dataDir: join(dataDir(i), 'data'), env: { RINGMQ_JOBS_PORT: String(jobsPorts[i]) } })
      })
      return new Stage(cluster, folder, disks, jobsPorts, options)
    } catch (error) {
      await clean()
      throw error
    }
  }

  below (end: number): number {
    return Math.floor(this.random.next() * end)
  }
  between (least: number, most: number): number {
    return least + this.below(most - least + 1)
  }

  async createTopic (
    name: string,
    partitions = defaultPartitions,
    config: Record<string, string> = {}
  ): Promise<Topic> {
    const { addresses, nodes } = this.cluster
    const client = new ClusterClient({ addresses, answerMs: 10_000 })
    await client.createTopic(name, partitions, Math.min(3, nodes.length), config)
    await client.close()
    await this.cluster.isHealthy(name, healthyMsMax)
    const topic = new Topic(name, partitions, addresses)
    // The client has loaded all its parts then.
    await topic.nothingWaits()
    return topic
  }

  /** The index of the broker that leads some partition. @throws when there is none for a minute */
  async someLeader ({ name: topic, partitions }: Pick<Topic, 'name' | 'partitions'>): Promise<number> {
    const partition = this.below(partitions)
    let leader: number | undefined
    await this.cluster.eventually(`partition ${partition} has a leader`, healthyMsMax, async () => {
      leader = await this.cluster.leaderOf(topic, partition)
      return leader !== undefined && this.cluster.nodes[leader]!.state === 'running'
    })
    return leader!
  }

  async [Symbol.asyncDispose] (): Promise<void> {
    await this.cluster.close()
    for (const disk of this.disks) disk.unmount()
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 5 })
  }
}
