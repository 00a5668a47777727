/** What servers use while they work, as the kernel counts it for each thread. CPU time is exact to the nanosecond. */
import { readdirSync, readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'

export interface Usage {
  /** User and system time together. */
  readonly ranSeconds: number
  /** The part of that which a JVM's compiler threads took. */
  readonly compilingSeconds: number
  /** The part which V8's helper threads took. They compile, and also collect garbage. */
  readonly helperSeconds: number
  /** How often a thread slept and had to be woken. */
  readonly wakeUps: number
  /** Context switches: the wake-ups, and the times that a thread lost its core to another. */
  readonly switches: number
  /** System calls of the `read` and `write` families. The kernel leaves out `recv`, `send` and io_uring. */
  readonly reads: number
  readonly writes: number
  /** Bytes that were read and were not in the page cache. */
  readonly diskReadBytes: number
}

function usageByThread (pids: readonly number[]): Map<string, Usage> {
  const threads = new Map<string, Usage>()
  for (const pid of pids) {
    for (const tid of readdirSync(`/proc/${pid}/task`)) {
      const read = (name: string): string => readFileSync(`/proc/${pid}/task/${tid}/${name}`, 'latin1')
      try {
        const text = read('status') + read('io')
        const field = (name: string): number => parseInt(text.split(`\n${name}:`)[1]!)
        const ranSeconds = parseInt(read('schedstat')) / 1e9
        threads.set(tid, {
          ranSeconds,
          compilingSeconds: /^Name:\s+C[12] Compiler/.test(text) ? ranSeconds : 0,
          helperSeconds: /^Name:.*V8Worker/.test(text) ? ranSeconds : 0,
          wakeUps: field('voluntary_ctxt_switches'),
          switches: field('voluntary_ctxt_switches') + field('nonvoluntary_ctxt_switches'),
          reads: field('syscr'),
          writes: field('syscw'),
          diskReadBytes: field('read_bytes')
        })
      } catch (error) {
        // Any thread but the first may have ended meanwhile.
        if (tid === String(pid)) throw error
      }
    }
  }
  return threads
}

/** Returns a function that tells what the processes have used since this call, without threads that have ended. */
export function watchUsage (pids: readonly number[]): () => Usage {
  const before = usageByThread(pids)
  return () => {
    const times = { ranSeconds: 0, compilingSeconds: 0, helperSeconds: 0 }
    const sum = { ...times, wakeUps: 0, switches: 0, reads: 0, writes: 0, diskReadBytes: 0 }
    for (const [tid, now] of usageByThread(pids)) {
      for (const key of Object.keys(sum) as Array<keyof Usage>) sum[key] += now[key] - (before.get(tid)?.[key] ?? 0)
    }
    return sum
  }
}

/** Waits, for 3 s at most, until the processes use less than a tenth of a core: they have finished what a load left. */
export async function untilIdle (pids: readonly number[]): Promise<void> {
  const windowMs = 30
  for (let left = 100; left > 0; left--) {
    const used = watchUsage(pids)
    await sleep(windowMs)
    if (1000 * used().ranSeconds < windowMs / 10) return
  }
}
