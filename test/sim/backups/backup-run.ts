/** One process of `ringmq backup create`: the product's own code, with this world's network, clock and store. */
import { BackupError } from '../../../src/storage/objects/backup-error.ts'
import type { Located } from '../../../src/backup/cluster/brokers.ts'
import { RunningCluster } from '../../../src/backup/cluster/running-cluster.ts'
import { Pruning } from '../../../src/backup/copy/prune.ts'
import { createBackup } from '../../../src/backup/create.ts'
import { manifestsFolder } from '../../../src/backup/names.ts'
import type { ClusterIo } from '../../../src/backup/source.ts'
import type { RandomSource } from '../../../src/base/prng.ts'
import type { AnyApi, RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { noteBackup } from '../../../src/protocol/apis/note-backup.ts'
import { BrokerClock } from '../broker-clock.ts'
import type { SimClient } from '../clients/sim-client.ts'
import type { GroupView } from '../group-view.ts'
import { FaultyStore, type FaultyStoreOptions } from './faulty-store.ts'

export interface RunPlan {
  /** The time from the beginning of its round to its start. */
  readonly afterMs: number
  /** The mean delay of each request to a broker, during which the cluster moves on. */
  readonly lagMs?: number
  readonly full?: boolean
  /** The cluster never learns of the backup. */
  readonly losesNote?: boolean
  /** Without it, the run does not prune. */
  readonly keep?: number | undefined
  /** The process is killed when it has sent this many requests to brokers and to the store. */
  readonly requestsMax?: number | undefined
  /** The process stands still once, before a step of the cut or before it writes its manifest. */
  readonly stall?: {
    readonly before: string
    readonly ms: number
    /** Ends the stall as soon as it holds for any log. */
    readonly until?: (group: GroupView) => boolean
  } | undefined
}

export interface BackupRunOptions extends Omit<FaultyStoreOptions, 'before'> {
  readonly plan: RunPlan
  readonly client: SimClient
  readonly groups: () => readonly GroupView[]
  /** Called when the run has its holds, and begins to have the ends marked. */
  readonly onCut: () => void
  /** Called when it sends the manifest of its last cut. */
  readonly onManifest: (name: string) => void
}

export class BackupRun implements ClusterIo {
  readonly clock: BrokerClock
  readonly random: RandomSource
  readonly #options: BackupRunOptions
  readonly #killed = Promise.withResolvers<'killed'>()
  #requests = 0
  #markedCut: number | undefined
  #stall: Promise<void> | undefined

  constructor (options: BackupRunOptions) {
    this.#options = options
    this.clock = new BrokerClock(options.world, options.world.nowMs)
    this.random = options.client.random
  }

  /** Resolves with `finished`, with `killed`, or with the error that the command would print. */
  async run (): Promise<'finished' | 'killed' | BackupError> {
    const { world, process, plan, count } = this.#options
    await this.sleep(plan.afterMs)
    const end = await Promise.race([this.#killed.promise, this.#createAndPrune()]).catch((error: unknown) => {
      // Neither the disks nor the store damage any data here.
      if (error instanceof BackupError && error.problem !== 'damaged') return error
      throw error
    })
    process.alive = false
    world.note('backup-ends', 0, () => `run ${process.number}: ${String(end)}`)
    count(`runs-${typeof end === 'string' ? end : 'failed'}`)
    return end
  }

  async brokers (): Promise<readonly number[]> {
    const { client } = this.#options
    const numbers = client.servers.map(({ number }) => number)
    // The cluster is described by the first one, which should not always be the same.
    return [...numbers.splice(client.below(numbers.length)), ...numbers]
  }

  async request<A extends AnyApi> (broker: number, api: A, request: RequestToWrite<A>): Promise<ResponseToRead<A>> {
    const { world, client, process, plan: { lagMs = 0 } } = this.#options
    const step = stepOf(request as Partial<StepRequest>)
    await this.#before(step)
    const { cutId } = request as Partial<StepRequest>
    if (step.startsWith('mark') && cutId !== this.#markedCut) {
      this.#markedCut = cutId
      this.#options.onCut()
    }
    if (lagMs > 0) await this.sleep(2 * lagMs * this.random.next())
    return await new Promise((resolve, reject) => {
      client.call(client.servers[broker - 1]!, api, 0, request, response => {
        if (!process.alive) return
        world.tell('backup', broker, () => `run ${process.number}: ${step} ${textOf(request)} -> ${textOf(response)}`)
        if (response === undefined) reject(new BackupError('unreachable', `broker ${broker} does not respond`))
        else resolve(response)
      })
    })
  }

  async sleep (ms: number, signal?: AbortSignal): Promise<void> {
    await new Promise<void>(resolve => {
      this.#options.world.plan(ms, 'backup-timer', this.#options.process, resolve)
      signal?.addEventListener('abort', () => resolve())
    })
  }

  async #createAndPrune (): Promise<'finished'> {
    const { world, plan: { full, keep, losesNote }, count, onManifest } = this.#options
    const store = new FaultyStore({
      ...this.#options,
      before: async (method, name) => {
        const isManifest = method === 'put' && name.startsWith(manifestsFolder)
        await this.#before(isManifest ? 'manifest' : method)
        if (isManifest) onManifest(name)
      }
    })
    const onRepeat = (reason: string): void => {
      world.note('cut-repeated', 0, () => reason)
      count('cuts-repeated')
    }
    const { manifest, note, oldObjects } = await createBackup({
      source: new RunningCluster(this, { onRepeat }),
      store,
      io: this,
      full
    })
    // Like the SDK, this turns to another broker if one is down.
    for (const broker of losesNote === true ? [] : await this.brokers()) {
      if (await this.request(broker, noteBackup, note).catch(() => undefined) !== undefined) break
    }
    if (keep !== undefined) await new Pruning(store, manifest, { random: this.random, oldObjects }).run(keep)
    return 'finished'
  }

  async #before (step: string): Promise<void> {
    const { world, client, process, plan: { requestsMax, stall } } = this.#options
    if (this.#requests++ === requestsMax) {
      process.alive = false
      this.#killed.resolve('killed')
    }
    if (!process.alive) await new Promise(() => {})
    if (stall !== undefined && step.startsWith(stall.before) && this.#stall === undefined) {
      // A script can wait only for a note about a broker.
      for (const { number } of client.servers) world.note('backup-stalls', number, () => `before ${step}`)
      this.#stall = this.#standStill(stall)
    }
    await this.#stall
  }

  async #standStill ({ ms, until }: NonNullable<RunPlan['stall']>): Promise<void> {
    if (until === undefined) return await this.sleep(ms)
    for (let leftMs = ms; leftMs > 0 && !this.#options.groups().some(until); leftMs--) await this.sleep(1)
  }
}

interface StepRequest {
  readonly cutId: number
  readonly step: string
  readonly partitions: readonly Located[]
}

/** Names a request, such as `read`, `hold`, `mark groups` or `mark data`. */
const stepOf = ({ step = 'read', partitions }: Partial<StepRequest>): string =>
  step === 'mark' ? `mark ${partitions![0]!.holds || 'data'}` : step

const textOf = (message: unknown): string =>
  JSON.stringify(
    message,
    (_, value) => value instanceof Uint8Array ? value.length : value?.type === 'Buffer' ? value.data.length : value
  )
