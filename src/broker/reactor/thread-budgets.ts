/**
 * Each thread's part of the broker's fixed budgets. One thread may carry the whole load however many there are, so a
 * part has a useful minimum. These are bounds: a thread allocates only what it uses.
 */
import { type SystemLimits, systemLimits } from '../../runtime/actors/system-options.ts'

const mib = 2 ** 20
const creditRequestsMin = 1024
/** A thread whose heap grows beyond this is terminated and replaced, before the machine runs out of memory. */
export const usualHeapBytes = 2048 * mib

interface Resources {
  readonly threads: number
  readonly memoryBytes?: number
}

/** Returns the requests that one thread's connections may have in flight to one partition. */
export const creditRequests = (threads: number): number =>
  Math.max(creditRequestsMin, Math.floor(systemLimits.mailboxRequestsMax / threads))

/** Returns limits at which a mailbox holds the credit of all threads. */
export function mailboxLimits (threads: number): Pick<SystemLimits, 'mailboxRequestsMax' | 'mailboxMax'> {
  const { mailboxRequestsMax, mailboxMax } = systemLimits
  const factor = 2 ** Math.ceil(Math.log2(threads * creditRequests(threads) / mailboxRequestsMax))
  return { mailboxRequestsMax: factor * mailboxRequestsMax, mailboxMax: factor * mailboxMax }
}

/** Returns a thread's memory for requests that do not fit into one read. */
export const requestMemoryBytes = (resources: Resources): number => partOf(64 * mib, resources)

/** Returns a thread's memory for frames from other brokers that span several reads. */
export const peerAssemblyBytes = (resources: Resources): number => partOf(256 * mib, resources)

const partOf = (totalBytes: number, { threads, memoryBytes = Infinity }: Resources): number =>
  Math.max(32 * mib, Math.floor(Math.min(totalBytes, memoryBytes / 8) / threads))

/**
 * Returns how many files a thread keeps open for reading, and also how many surplus connections for HTTP.
 * @param descriptorsMax  the process's limit on open files
 */
export const keptOpenMax = (threads: number, descriptorsMax = Infinity): number =>
  Math.min(128, Math.ceil(descriptorsMax / 16 / threads))

/**
 * Returns the heap size from which the job queue derives its limits. They do not fall with a heap that was only fitted
 * to a container: each allows for a fraction of the heap, so they would refuse jobs for which there is enough memory.
 * @param limitBytes  the container's memory limit, or 0
 */
export const jobHeapBytes = (heapBytes: number, limitBytes: number): number =>
  limitBytes > 0 && heapBytes >= limitBytes ? Math.max(heapBytes, usualHeapBytes) : heapBytes
