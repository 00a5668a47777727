/**
 * Divides the broker's memory and request limits among its threads. A single thread may get the whole load, so each
 * share has a minimum. These are upper bounds: a thread allocates only what it uses. The budgets that must grow with a
 * thread's partitions are divided at run time instead; see base/fair-share.ts.
 */
import type { WeightLimits } from '../../net/kafka/large-requests.ts'
import { type SystemLimits, systemLimits } from '../../runtime/actors/system-options.ts'

const mib = 2 ** 20
const creditRequestsMin = 1024
/** A thread whose heap grows beyond this is terminated and replaced, before the machine runs out of memory. */
export const usualHeapBytes = 2048 * mib
/** The default of `max_request_bytes` where the memory suffices. */
export const usualRequestBytes = 100 * mib
/** What the process and each of its threads need under load, without caches and state. */
export const processBytes = 112 * 2 ** 20
export const threadBytes = 48 * 2 ** 20
/** With no more memory than this, a broker spends CPU on returning its garbage early. */
export const smallMemoryBytes = 1024 * mib

interface Resources {
  readonly threads: number
  readonly memoryBytes?: number
}

/** Returns the requests that one thread's connections may have in flight to one partition. */
export const creditRequests = (threads: number): number =>
  Math.max(creditRequestsMin, Math.floor(systemLimits.mailboxRequestsMax / threads))

/** Returns mailbox limits large enough for all the requests that all threads may have in flight to one partition. */
export function mailboxLimits (threads: number): Pick<SystemLimits, 'mailboxRequestsMax' | 'mailboxMax'> {
  const { mailboxRequestsMax, mailboxMax } = systemLimits
  const factor = 2 ** Math.ceil(Math.log2(threads * creditRequests(threads) / mailboxRequestsMax))
  return { mailboxRequestsMax: factor * mailboxRequestsMax, mailboxMax: factor * mailboxMax }
}

/** Returns how much memory a thread may use to assemble requests that span several socket reads. */
export const requestMemoryBytes = (resources: Resources): number => partOf(64 * mib, resources)

/** Returns a thread's memory for frames from other brokers that span several reads. */
export const peerAssemblyBytes = (resources: Resources): number => partOf(256 * mib, resources)

/**
 * Returns by what factor a thread's reusable buffers may grow in a burst, from 1 to 8. Each step needs 256 MiB of
 * memory for every thread and for the process, so the buffers do not grow in a small container.
 */
export const burstFactor = ({ threads, memoryBytes = Infinity }: Resources): number =>
  Math.max(1, Math.min(8, Math.floor(memoryBytes / (threads + 1) / (256 * mib))))

/**
 * Returns what requests may weigh. The largest limit leaves room for all topics or groups of the largest cluster.
 * Beside a user's largest requests there is room for its ordinary ones.
 */
export function weightLimits (resources: Resources): WeightLimits {
  const requestMax = Math.min(
    24 * mib,
    Math.max(4 * mib, Math.floor(((resources.memoryBytes ?? Infinity) - 256 * mib) / 64))
  )
  return { requestMax, userMax: requestMax * (burstFactor(resources) + 0.25) }
}

/** Returns how many bytes of frame buffers a thread's busy links keep for reuse, in each direction. */
export const peerIdleBytes = (resources: Resources): number => 4 * mib * burstFactor(resources)

const partOf = (totalBytes: number, { threads, memoryBytes = Infinity }: Resources): number =>
  Math.max(32 * mib, Math.floor(Math.min(totalBytes, memoryBytes / 8) / threads))

/**
 * Returns how many files a thread may always keep open for reads. It may also accept this many HTTP connections after
 * the connection limit is reached.
 * @param descriptorsMax  the process's limit on open files
 */
export const keptOpenMax = (threads: number, descriptorsMax = Infinity): number =>
  Math.min(128, Math.ceil(descriptorsMax / 16 / threads))

/**
 * Returns the heap size from which the job queue derives its limits. A heap that was reduced to fit a container counts
 * as at least 2 GiB, because limits derived from a smaller one would refuse jobs that fit in memory.
 * @param limitBytes  the container's memory limit, or 0
 */
export const jobHeapBytes = (heapBytes: number, limitBytes: number): number =>
  limitBytes > 0 && heapBytes >= limitBytes ? Math.max(heapBytes, usualHeapBytes) : heapBytes
