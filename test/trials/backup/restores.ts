/** The second half of the trial: a backup is restored into a new cluster, which every workload then checks. */
import { existsSync, readdirSync } from 'node:fs'
import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { Cluster } from '../../support/cluster.ts'
import { openNetwork } from '../../support/network.ts'
import { type Rig, waitMsMax } from '../../system/stream-processors/rig.ts'
import { freePorts } from '../../support/ports.ts'
import { securityFlags } from '../security/stage.ts'
import { until } from '../../support/until.ts'
import type { Backup } from './backups.ts'
import type { Workload } from './load.ts'
import type { StoreAccess } from './operator.ts'
import type { Report } from './report.ts'
import { Site } from './site.ts'

export interface Target {
  readonly brokers: number
  readonly threads: number
  /** Whether one broker is killed while it restores. */
  readonly isKilled: boolean
}

/** Every backup has at least this many partitions, most of them those of the coordinators. */
const partitionsMin = 45

export class Restores {
  readonly #rig: Rig
  readonly #store: StoreAccess
  readonly #workloads: readonly Workload[]
  readonly #report: Report

  constructor (rig: Rig, store: StoreAccess, workloads: readonly Workload[], report: Report) {
    this.#rig = rig
    this.#store = store
    this.#workloads = workloads
    this.#report = report
  }

  /** Reports each problem. The folder of a cluster that has one is kept. */
  async check (number: number, { id, histories }: Backup, target: Target): Promise<void> {
    const size = target.brokers === 1 ? '1 broker' : `${target.brokers} brokers`
    const name = `restore ${number} into ${size}${target.isKilled ? ', killed' : ''}`
    const folder = join(this.#rig.folder, `restore-${number}`)
    const jobsPort = await freePorts(target.brokers)
    const cluster = await this.#prepare(id, folder, target, jobsPort)
    let isGood = true
    const fail = (where: string, error: unknown): void => {
      isGood = false
      this.#report.fail(where, error)
    }
    try {
      const victim = target.isKilled ? this.#rig.below(target.brokers) : -1
      await Promise.all(cluster.nodes.map(async ({ index }) => {
        if (index === victim) await this.#startAndKill(cluster, index)
        await cluster.start(index)
      }))
      await cluster.isWhole(waitMsMax)
      await using restored = new Site(cluster, this.#rig.security!, jobsPort)
      await Promise.all(this.#workloads.map(async (workload, index) =>
        await workload.check(restored, histories[index]!)
          .then(counts => this.#report.add(counts), error => fail(`${name}: ${workload.name}`, error))
      ))
    } catch (error) {
      fail(name, error)
    } finally {
      await cluster.close()
    }
    if (!isGood) return await writeFile(join(folder, 'brokers.log'), cluster.withLogs(id).message)
    this.#report.add({ [`restores into ${size}`]: 1 })
    this.#report.print(`${name}: ok`)
    await rm(folder, { recursive: true })
  }

  async #prepare (id: string, folder: string, { brokers, threads }: Target, jobsPort: number): Promise<Cluster> {
    const { url, env } = this.#store
    const security = this.#rig.security!
    const listener = { name: 'work', protocol: 'jobs', tls: 'off', principal: 'User:admin' }
    return await Cluster.prepare({
      network: await openNetwork('plain', brokers),
      folder,
      connect: security.clusterOptions.connect,
      flags: [...securityFlags(security.folder), `--threads=${threads}`, '--restore-from', url, '--restore-backup', id],
      each: index => ({
        env: { ...env, RINGMQ_LISTENERS: JSON.stringify([{ ...listener, bind: `127.0.0.1:${jobsPort + index}` }]) }
      })
    })
  }

  /** Kills a broker when it has written a random number of partitions. */
  async #startAndKill (cluster: Cluster, index: number): Promise<void> {
    const { dataDir } = cluster.nodes[index]!
    const [topics, marker] = [join(dataDir, 'topics'), join(dataDir, 'meta', 'restoring')]
    const goal = this.#rig.below(Math.floor(partitionsMin * Math.min(1, 3 / cluster.nodes.length)))
    let hasEnded = false
    const starting = cluster.start(index).catch(() => {}).finally(() => {
      hasEnded = true
    })
    await until(() => hasEnded || (existsSync(marker) && (existsSync(topics) ? readdirSync(topics).length : 0) >= goal))
    await cluster.kill(index)
    await starting
    this.#report.add({ 'restores killed': Number(existsSync(marker)) })
  }
}
