/** What a trial runs on: three brokers, a client, a folder, and the programs and loops that end with the trial. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type RandomSource, seededRandom } from '../../../src/base/prng.ts'
import { RingMQ } from '../../../src/client/index.ts'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { Security } from './security.ts'

export interface Size {
  /** The SIGKILLs of brokers and programs together. */
  readonly kills: number
  /** The leader changes while nothing is produced, in the trials that have them. */
  readonly leaderChanges?: number
  /** The workers of Kafka Connect. */
  readonly workers: number
  readonly seed: number
  /** Whether the brokers require TLS, logins and ACLs. The rig's own client is then the administrator. */
  readonly isSecured?: boolean
  /** Flags of the brokers, which add to the usual ones or replace them. */
  readonly flags?: readonly string[]
  /** Default 3. */
  readonly brokers?: number
  /** Whether the trial starts the brokers itself. */
  readonly startsBrokers?: boolean
}

interface Kills {
  readonly kills?: number
  /** Kills the program and starts it again. */
  readonly restart: () => Promise<void>
  /** Waits until the program has done new work. */
  readonly progress: () => Promise<void>
}

/** Only what hangs takes this long, even on a busy machine. */
export const waitMsMax = 240_000
const pollMs = 200

export class Rig {
  readonly size: Size
  readonly folder: string
  readonly cluster: Cluster
  readonly security: Security | undefined
  readonly client: RingMQ
  readonly #random: RandomSource
  readonly #cleanups: Array<() => Promise<unknown>> = []
  #failure: unknown

  private constructor (size: Size, folder: string, cluster: Cluster, security: Security | undefined) {
    this.size = size
    this.folder = folder
    this.cluster = cluster
    this.security = security
    this.client = this.connect(this.brokers)
    this.#random = seededRandom(size.seed)
  }

  /** Runs a trial on a new rig. If it fails, the folder is kept with the data and all logs, and the error names it. */
  static async run<T> (size: Size, trial: (rig: Rig) => Promise<T>): Promise<T> {
    const folder = await mkdtemp(join(tmpdir(), 'ringmq-ecosystem-'))
    const network = await openNetwork('plain', size.brokers ?? 3)
    using security = size.isSecured === true ? await Security.open(folder, network) : undefined
    const cluster = await Cluster[size.startsBrokers === true ? 'prepare' : 'start']({
      network,
      folder,
      ...security?.clusterOptions,
      // The slower Raft clock keeps a busy machine from causing elections all the time.
      flags: [
        '--threads=1',
        '--jobs-port=0',
        `--default-replication-factor=${network.places.length}`,
        '--raft-rtt-millisecond=200',
        ...size.flags ?? []
      ]
    })
    const rig = new Rig(size, folder, cluster, security)
    let result: T
    try {
      result = await trial(rig)
      if (rig.#failure !== undefined) throw rig.#failure
    } catch (cause) {
      await writeFile(join(folder, 'brokers.log'), cluster.withLogs(cause).message)
      throw new Error(`the trial failed; its data and logs are in ${folder}`, { cause })
    } finally {
      for (const cleanup of rig.#cleanups.toReversed()) await cleanup()
      await cluster.close()
    }
    await rm(folder, { recursive: true })
    return result
  }

  /** The value of `bootstrap.servers`. */
  get brokers (): string {
    return this.cluster.addresses.join()
  }

  /** Returns a client whose calls outlast every outage of a trial. */
  connect (brokers: string): RingMQ {
    const client = new RingMQ({ brokers, timeout: waitMsMax, ...this.security?.folder.login() })
    this.atEnd(async () => await client.close({ timeout: 1000 }))
    return client
  }

  atEnd (cleanup: () => Promise<unknown>): void {
    this.#cleanups.push(cleanup)
  }

  /** Returns a random whole number below `end`. */
  below (end: number): number {
    return this.#random.uint32() % end
  }

  /** Reports a failure of background work, which ends the current wait and the trial. */
  fail (error: unknown): void {
    this.#failure ??= error
  }

  /** Waits until `check` passes. @throws its last error after {@link waitMsMax}, or a failure of background work */
  async eventually<T> (check: () => T | Promise<T>): Promise<T> {
    const end = performance.now() + waitMsMax
    while (this.#failure === undefined) {
      try {
        return await check()
      } catch (error) {
        if (performance.now() > end) throw error
      }
      await sleep(pollMs)
    }
    throw this.#failure
  }

  /** Waits until a count has grown by `amount`. */
  async grows (what: string, count: () => number, amount: number): Promise<void> {
    const goal = count() + amount
    await this.eventually(() => {
      if (count() < goal) throw new Error(`${what}: ${count()}, and ${goal} were expected`)
    })
  }

  /**
   * Kills a random broker and the program in turn, and requires progress after each kill. The broker returns while the
   * program restarts, so the program may restore its state from replicas that are still catching up.
   */
  async killInTurn ({ kills = this.size.kills, restart, progress }: Kills): Promise<void> {
    for (let left = kills; left > 0; left -= 2) {
      const broker = this.below(this.cluster.nodes.length)
      await this.cluster.kill(broker)
      await progress()
      if (left > 1) await restart()
      await this.cluster.start(broker)
      await this.cluster.isWhole(waitMsMax)
      await progress()
    }
  }
}
