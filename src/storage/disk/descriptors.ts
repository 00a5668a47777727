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
import type { Share } from '../../base/fair-share.ts'
import { SpareFiles } from './spare-files.ts'

const keptMax = 1024
/** The recommended minimum for the open file limit. A broker with a lower limit may reach it in ordinary use. */
const recommendedLimit = 4096

export class Descriptors {
  /** The process's limit on open file descriptors, or Infinity if the platform does not report it. */
  readonly max: number
  /** The number of file descriptors that new clients and new partitions must leave free. */
  readonly kept: number
  /** The number of descriptors that even existing partitions must leave free for HTTP, other brokers and shutdown. */
  readonly keptLast: number
  /** The descriptors that the partitions of this thread may hold beyond the one that each needs. */
  readonly spares: SpareFiles
  /** How many files this thread may have open for a moment, such as a snapshot while it is written. */
  readonly briefMax: number

  constructor (max: number, threads = 1, spareShare?: Share) {
    this.spares = new SpareFiles(max / 16, spareShare)
    this.briefMax = Math.min(32, Math.ceil(max / 32 / threads))
    this.max = max
    this.kept = Math.min(keptMax, Math.floor(max / 4))
    this.keptLast = this.kept >> 2
  }

  /** Reads the limit of this process. Node raises the soft limit to the hard limit when it starts. */
  static ofProcess (threads = 1, spareShare?: Share): Descriptors {
    let limits = ''
    try {
      limits = fs.readFileSync('/proc/self/limits', 'utf8')
    } catch {
      // Only Linux has /proc/self/limits. On other systems the limit counts as infinite.
    }
    return new Descriptors(Number(/^Max open files +(\d+)/m.exec(limits)?.[1] ?? Infinity), threads, spareShare)
  }

  /**
   * Returns an error message if this file descriptor is in the reserve: the last `kept` numbers below the limit.
   * @param descriptor  -1 for one that was just opened, and whose number is unknown
   */
  shortageAt (descriptor: number, kept = this.kept): string | undefined {
    if (descriptor === -1) return this.shortageFor(0, kept)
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
      // No file descriptor is free, so `lowestFree` stays at the limit.
    }
    return this.shortageAt(lowestFree + partitions, kept)
  }

  get isLow (): boolean {
    return this.max < recommendedLimit
  }
}
