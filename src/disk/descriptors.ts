/**
 * The limit on the file descriptors of this process, and how they are shared out.
 *
 * ```
 *  0 .................................... max - kept ............. max - keptLast ................ max
 *  [ clients and new partitions          ][ existing partitions ][ HTTP, other brokers, shutdown ]
 * ```
 * The operating system always returns the lowest free descriptor. A descriptor in a reserved range therefore means that
 * all lower ones are in use, and the broker does not have to count them.
 */
import fs from 'node:fs'

const keptMax = 1024
/** A broker with a lower limit may reach it in ordinary use. */
const recommendedLimit = 4096

export class Descriptors {
  /** The limit, or Infinity if the platform does not report it. */
  readonly max: number
  /** Descriptors that new clients and new partitions must leave free. */
  readonly kept: number
  /** Descriptors that existing partitions must leave free. */
  readonly keptLast: number

  constructor (max: number) {
    this.max = max
    this.kept = Math.min(keptMax, Math.floor(max / 4))
    this.keptLast = this.kept >> 2
  }

  /** Reads the limit of this process. Node raises the soft limit to the hard limit when it starts. */
  static ofProcess (): Descriptors {
    let limits = ''
    try {
      limits = fs.readFileSync('/proc/self/limits', 'utf8')
    } catch {
      // Only Linux has this file.
    }
    return new Descriptors(Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Infinity))
  }

  /** Returns why this descriptor must not be used, or undefined if it may. */
  shortageAt (descriptor: number, kept = this.kept): string | undefined {
    return descriptor < this.max - kept
      ? undefined
      : `nearly all of the ${this.max} files and connections that the broker may open are in use; ` +
        'raise the limit (ulimit -n, LimitNOFILE)'
  }

  /** Returns why this many more partitions cannot be opened, or undefined if they can. */
  shortageFor (partitions: number, kept = this.kept): string | undefined {
    if (this.max === Infinity) return undefined
    let lowestFree = this.max
    try {
      lowestFree = fs.openSync('/dev/null', 'r')
      fs.closeSync(lowestFree)
    } catch {
      // No descriptor is free.
    }
    return this.shortageAt(lowestFree + partitions, kept)
  }

  get isLow (): boolean {
    return this.max < recommendedLimit
  }
}
