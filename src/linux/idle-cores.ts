/** Measures how much processor time the machine leaves unused. */
import { readFileSync } from 'node:fs'

interface Ticks {
  readonly idle: number
  readonly total: number
  readonly cores: number
}

/**
 * Returns a function that returns the mean number of idle cores since its last call. That is Infinity for the first
 * call, and if the kernel does not tell, as in some sandboxes.
 */
export function watchIdleCores (readStat = (): string => readFileSync('/proc/stat', 'latin1')): () => number {
  let last: Ticks | undefined
  return () => {
    const before = last
    try {
      last = parse(readStat())
    } catch {
      last = undefined
    }
    if (before === undefined || last === undefined || !(last.total > before.total)) return Infinity
    return last.cores * (last.idle - before.idle) / (last.total - before.total)
  }
}

/** The first line sums up all cores: `cpu user nice system idle iowait irq softirq steal`. Each core's line follows. */
function parse (stat: string): Ticks {
  const ticks = stat.slice(0, stat.indexOf('\n')).split(/ +/).slice(1, 9).map(Number)
  return {
    idle: ticks[3]! + ticks[4]!,
    total: ticks.reduce((sum, one) => sum + one),
    cores: stat.match(/^cpu\d/gm)!.length
  }
}
