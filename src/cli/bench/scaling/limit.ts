/** Watches the client, the broker's threads and the machine during a measurement, and names what limited the rate. */
import { readFileSync } from 'node:fs'
import type { HostPort } from '../../../base/address.ts'
import { systemClock } from '../../../base/clock.ts'
import { IdleCores } from '../../../runtime/linux/idle-cores.ts'
import type { Credentials } from '../../profiles/profile.ts'
import { busyShares } from '../broker-facts.ts'
import type { Load } from '../load.ts'

export type Limit = 'broker' | 'cores' | 'client' | 'disk' | 'uneven' | 'load' | 'unknown'

/** How busy the client, the machine and the broker were, averaged over the measurement. */
export interface Usage {
  readonly clientCores: number
  /** The machine's idle cores. Except on Linux, every core that the client does not use counts as idle. */
  readonly idleCores: number
  /** The cores that were idle while a thread waited for a disk. */
  readonly diskWaitCores: number
  /** For each broker thread, the share of time in which it had work, even if blocked. Empty if unknown. */
  readonly busyShares: readonly number[]
}

export interface Evidence extends Usage {
  readonly machineCores: number
  readonly clientThreads: number
  readonly brokerThreads: number | null
  readonly brokerCores: number | null
  readonly isSynced: boolean
}

/** A thread or a machine counts as saturated if it is busy for at least this share of the time. */
const saturated = 0.85
const diskWaitCoresMin = 0.25
/** How often the utilization of the broker's threads is read. The broker updates it at the same interval. */
const sampleMs = 1000

export function limitOf (evidence: Evidence): Limit {
  const { machineCores, clientThreads, clientCores, brokerThreads, brokerCores, busyShares } = evidence
  // The broker counts as saturated only if both measures agree, because each can overstate: CPU time includes the
  // threads that do file I/O, and busy time includes waiting for a core.
  const hadCores = brokerThreads !== null && (brokerCores ?? 0) >= saturated * brokerThreads
  const hadWork = busyShares.length === 0 || mean(busyShares) >= saturated
  if (hadCores && hadWork && brokerThreads < machineCores) return 'broker'
  const idleCores = Math.min(evidence.idleCores, machineCores - clientCores - (brokerCores ?? 0))
  if (idleCores < (1 - saturated) * machineCores) return 'cores'
  if (clientCores >= saturated * clientThreads) return 'client'
  if (!hadWork && Math.max(...busyShares) >= saturated && Math.min(...busyShares) < saturated / 2) return 'uneven'
  if (evidence.isSynced || evidence.diskWaitCores >= diskWaitCoresMin) return 'disk'
  // With more threads than cores, the threads delay each other even if the machine shows some idle time.
  if (brokerThreads !== null && brokerThreads + clientThreads > machineCores && hadWork) return 'cores'
  return hadWork ? 'unknown' : 'load'
}

export type RunLimit = 'rate' | 'thread' | 'client' | 'cores' | 'load' | 'unknown'

/** Like {@link limitOf}, for a running broker, whose machine and disk may be out of sight. */
export function runLimitOf (
  { busyShares, clientCores, idleCores }: Usage,
  load: Pick<Load, 'rate' | 'threads'>
): RunLimit {
  if (Math.max(...busyShares) >= saturated) return 'thread'
  if (clientCores >= saturated * load.threads) return 'client'
  if (load.rate > 0) return 'rate'
  return idleCores < 1 - saturated ? 'cores' : busyShares.length === 0 ? 'unknown' : 'load'
}

export class UsageObserver {
  /** The result of the measurement, which is undefined until {@link end} is called. */
  usage: Usage | undefined
  readonly #credentials: Credentials | undefined
  readonly #idleCores = new IdleCores()
  #before = readSeconds()
  #busySums: number[] = []
  #samples = 0
  #timer: NodeJS.Timeout | undefined

  /** @param credentials  for the brokers' metrics; without them, their threads are not watched */
  constructor (credentials?: Credentials) {
    this.#credentials = credentials
  }

  /** @param brokers  those that are RingMQ */
  start (brokers: readonly HostPort[]): void {
    this.#before = readSeconds()
    this.#idleCores.measure()
    const credentials = this.#credentials
    if (credentials === undefined || brokers.length === 0) return
    this.#timer = setInterval(async () => {
      const shares = await Promise.all(brokers.map(async broker => await busyShares(broker, credentials)))
      if (shares.every(({ length }) => length > 0)) this.#add(shares.flat())
    }, sampleMs)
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
