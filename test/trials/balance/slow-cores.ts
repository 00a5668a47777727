/**
 * A broker that is started with `--import` of this file behaves as if each thread had a slow core of its own. An append
 * blocks its thread in proportion to its size without using a real core, so a few producers overload a thread on any
 * machine. If `FREE_CORES` is set, it replaces the count of free cores.
 */
import { isMainThread } from 'node:worker_threads'
import '../../support/from-sources.ts'
import { Traffic } from '../../../src/actors/partition/traffic.ts'
import { IdleCores } from '../../../src/runtime/linux/idle-cores.ts'

const bytesPerMs = 500
/** Partitions follow only 200 requests a second, which a busy machine may not reach. So each counts several times. */
const weight = 8

if (!isMainThread) {
  const { FREE_CORES: freeCores = '' } = process.env
  if (freeCores !== '') IdleCores.prototype.measure = () => Number(freeCores)
  const never = new Int32Array(new SharedArrayBuffer(4))
  const { count } = Traffic.prototype
  Traffic.prototype.count = function (thread, now, bytes = 0) {
    Atomics.wait(never, 0, 0, Math.floor(bytes / bytesPerMs))
    return Array.from({ length: weight }, () => count.call(this, thread, now, bytes)).find(to => to !== undefined)
  }
}
