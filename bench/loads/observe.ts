/** What a load costs its server, and how busy it keeps the loader itself. */
import { type Cpu, cpuOfProcess, cpuSince, memoryOfProcess, ranSeconds } from '../../test/support/process-stats.ts'

export interface Observed {
  readonly seconds: number
  readonly cpu: Cpu
  /** User and system time together, to the nanosecond. */
  readonly ranSeconds: number
  readonly peakRssBytes: number
  /** Share of the time that this process was busy: near 1, the loader is the bottleneck. */
  readonly loaderBusy: number
}

export async function observe (serverPid: number, load: () => Promise<void>): Promise<Observed> {
  const before = cpuOfProcess(serverPid)
  const ranBefore = ranSeconds(serverPid)
  const ownBefore = process.cpuUsage()
  const started = performance.now()
  await load()
  const seconds = (performance.now() - started) / 1000
  const own = process.cpuUsage(ownBefore)
  return {
    seconds,
    cpu: cpuSince(before, cpuOfProcess(serverPid)),
    ranSeconds: ranSeconds(serverPid) - ranBefore,
    peakRssBytes: memoryOfProcess(serverPid).peakRssBytes,
    loaderBusy: (own.user + own.system) / 1e6 / seconds
  }
}
