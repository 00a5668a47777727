/** Watches the client, the broker's threads and the machine during a measurement, and names what limited the rate. */
import { readFileSync } from 'node:fs'
import type { HostPort } from '../../../base/address.ts'
import { systemClock } from '../../../base/clock.ts'
import { IdleCores } from '../../../linux/idle-cores.ts'
import { busyShares } from '../broker-facts.ts'

export type Limit = 'broker' | 'cores' | 'client' | 'disk' | 'uneven' | 'load' | 'unknown'

/** Means over the measured time. */
export interface Usage {
  readonly clientCores: number
  /** On other systems than Linux, only the client counts as using cores. */
  readonly idleCores: number
  /** The cores that were idle while a thread waited for a disk. */
  readonly diskWaitCores: number
  /** The share of time in which each broker thread had work, even if it was blocked. It is empty if unknown. */
  readonly busyShares: readonly number[]
}

export interface Evidence extends Usage {
  readonly machineCores: number
  readonly clientThreads: number
  readonly brokerThreads: number | null
  readonly brokerCores: number | null
  readonly isSynced: boolean
}

/** A thread or a machine counts as saturated from this share of its time. */
const saturated = 0.85
const diskWaitCoresMin = 0.25
/** The broker samples its threads at the same interval. */
const sampleMs = 1000

export function limitOf (evidence: Evidence): Limit {
  const { machineCores, clientThreads, clientCores, brokerThreads, brokerCores, busyShares } = evidence
  // CPU time includes the threads that do file I/O, and busy time includes waiting for a core, so both must agree.
  const hadCores = brokerThreads !== null && (brokerCores ?? 0) >= saturated * brokerThreads
  const hadWork = busyShares.length === 0 || mean(busyShares) >= saturated
  if (hadCores && hadWork && brokerThreads < machineCores) return 'broker'
  const idleCores = Math.min(evidence.idleCores, machineCores - clientCores - (brokerCores ?? 0))
  if (idleCores < (1 - saturated) * machineCores) return 'cores'
  if (clientCores >= saturated * clientThreads) return 'client'
  if (!hadWork && Math.max(...busyShares) >= saturated && Math.min(...busyShares) < saturated / 2) return 'uneven'
  if (evidence.isSynced || evidence.diskWaitCores >= diskWaitCoresMin) return 'disk'
  // Threads that outnumber the cores delay each other even if some time is left over.
  if (brokerThreads !== null && brokerThreads + clientThreads > machineCores && hadWork) return 'cores'
  return hadWork ? 'unknown' : 'load'
}

export class UsageWatch {
  /** It is set by {@link end}. */
  usage: Usage | undefined
  readonly #broker: HostPort | undefined
  readonly #idleCores = new IdleCores()
  #before = readSeconds()
  #busySums: number[] = []
  #samples = 0
  #timer: NodeJS.Timeout | undefined

  /** @param broker  a RingMQ whose threads are to be watched */
  constructor (broker?: HostPort) {
    this.#broker = broker
  }

  start (): void {
    this.#before = readSeconds()
    this.#idleCores.measure()
    const broker = this.#broker
    if (broker !== undefined) this.#timer = setInterval(async () => this.#add(await busyShares(broker, {})), sampleMs)
  }

  end (): void {
    clearInterval(this.#timer)
    const [before, after] = [this.#before, readSeconds()]
    const seconds = after.wall - before.wall
    this.usage = {
      clientCores: (after.client - before.client) / seconds,
      idleCores: this.#idleCores.measure(),
      diskWaitCores: (after.diskWait - before.diskWait) / seconds,
      busyShares: this.#busySums.map(sum => sum / this.#samples)
    }
  }

  #add (shares: readonly number[]): void {
    if (shares.length === 0) return
    this.#busySums = shares.map((share, thread) => share + (this.#busySums[thread] ?? 0))
    this.#samples++
  }
}

const mean = (values: readonly number[]): number => values.reduce((sum, value) => sum + value) / values.length

function readSeconds (): { wall: number, client: number, diskWait: number } {
  const { user, system } = process.cpuUsage()
  return { wall: systemClock.monotonicMs() / 1000, client: (user + system) / 1e6, diskWait: diskWaitSeconds() }
}

/** The file begins with `cpu user nice system idle iowait`, in hundredths of a second. Only Linux has it. */
function diskWaitSeconds (): number {
  try {
    return Number(readFileSync('/proc/stat', 'latin1').split(/ +/, 6)[5]) / 100
  } catch {
    return 0
  }
}
