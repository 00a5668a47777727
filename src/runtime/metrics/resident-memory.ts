/**
 * The resident memory of the process. Reading it needs a file descriptor; if none is free, the last value is returned.
 */
let last = 0

export function residentBytes (): number {
  try {
    last = process.memoryUsage.rss()
  } catch {
    // No file descriptor is free, so the previous value is returned.
  }
  return last
}
