/**
 * Keeps what reads look up in closed segments: their offset indexes and aborted transactions. It outlasts the open
 * files. Indexes are whole while they fit. Beyond that, all shrink to equal windows at their readers' positions, so a
 * sequential reader still loads each entry about once. Segments are evicted only if the smallest windows do not fit.
 */
import { assert } from '../../../base/assert.ts'
import { CycleCache } from '../../../base/collections/cycle-cache.ts'
import type { Disk } from '../../disk/disk.ts'
import type { AbortedRanges } from '../aborted-ranges.ts'
import { readAborted } from '../segments/aborted-files.ts'
import type { OffsetIndex } from '../segments/offset-index.ts'
import { segmentPath } from '../segments/segment.ts'
import { indexStart, type IndexWindow, readWindow } from './index-window.ts'
import type { ReadPlan } from './read-plan.ts'
import { replacedError } from './stale-plans.ts'

/** With the default interval, these sizes cover at least 2 MiB of a segment, and all of it. */
const [windowBytesMin, windowBytesMax] = [1024, 1024 * 1024]
/** This many readers can be at different places of one segment. */
const windowsMax = 16
/** The memory of the objects of a segment or a window, and that of an aborted transaction. */
const [objectBytes, abortedBytes] = [400, 32]
/** Indexes hold no disk space, and so outlast this many sweeps of the files. A slow reader then still finds them. */
const idleSweeps = 8

/** What one read needs: `index` unless its plan is `indexed`, and `aborted` if the plan lacks those ranges. */
export interface Lookups {
  readonly index: OffsetIndex | undefined
  readonly aborted: AbortedRanges | undefined
}

const noLookups: Lookups = { index: undefined, aborted: undefined }

interface CachedSegment {
  readonly fileId: number
  readonly version: number
  readonly size: number
  readonly windows: readonly IndexWindow[]
  readonly aborted: AbortedRanges | undefined
}

export class IndexCache {
  readonly #disk: Disk
  readonly #bytesMax: number
  readonly #segments = new CycleCache<CachedSegment>(segment => {
    this.#bytes -= bytesOf(segment)
  })
  readonly #loading = new Map<string, Promise<Lookups>>()
  #bytes = 0
  #windowBytes = windowBytesMin
  #sweeps = 0

  constructor (disk: Disk, bytesMax: number) {
    this.#disk = disk
    this.#bytesMax = bytesMax
    while (this.#mayGrow) this.#windowBytes *= 2
  }

  get bytes (): number {
    return this.#bytes
  }

  /** Returns undefined if something must be loaded. `key` is the path of the segment's file. */
  find (key: string, plan: ReadPlan): Lookups | undefined {
    if (plan.indexed && plan.aborted !== null) return noLookups
    const segment = ifCurrent(this.#segments.use(key), plan)
    if (segment === undefined || (plan.aborted === null && segment.aborted === undefined)) return undefined
    const window = segment.windows.find(window => window.has(plan.offset))
    if (window !== undefined) window.wanted = plan.offset
    return plan.indexed || window !== undefined ? { index: window?.index, aborted: segment.aborted } : undefined
  }

  /** The caller must hold the segment's file open, so that no other file gets its id. */
  async load (directory: string, key: string, plan: ReadPlan): Promise<Lookups> {
    while (this.#loading.has(key)) await this.#loading.get(key)!.catch(() => {})
    const found = this.find(key, plan)
    if (found !== undefined) return found
    const loading = this.#load(directory, key, plan).finally(() => this.#loading.delete(key))
    this.#loading.set(key, loading)
    return await loading
  }

  /** Keeps only what the readers need next. The windows grow again with the sweeps. */
  shrink (windowBytes = windowBytesMin): void {
    this.#windowBytes = windowBytes
    for (const segment of this.#segments.values()) {
      this.#bytes -= bytesOf(segment)
      for (const window of segment.windows) window.shrink(windowBytes)
      this.#bytes += bytesOf(segment)
    }
  }

  sweep (): void {
    if (++this.#sweeps % idleSweeps === 0) this.#segments.sweep()
    if (this.#mayGrow) this.#windowBytes *= 2
  }

  async settled (): Promise<void> {
    while (this.#loading.size > 0) await Promise.allSettled(this.#loading.values())
  }

  checkInvariants (): void {
    const bytes = this.#segments.values().reduce((sum, segment) => sum + bytesOf(segment), 0)
    assert(bytes === this.#bytes, 'the bytes of the cached indexes add up')
    assert(bytes <= this.#bytesMax || this.#segments.size === 1, 'only a lone segment exceeds the cache')
  }

  /** A window stays far below the cache's size, because those that are being loaded are not counted yet. */
  get #mayGrow (): boolean {
    return this.#bytes < this.#bytesMax / 3 && 2 * this.#windowBytes <= Math.min(windowBytesMax, this.#bytesMax / 32)
  }

  async #load (directory: string, key: string, plan: ReadPlan): Promise<Lookups> {
    const { fileId, version, segmentBase, offset } = plan
    const segment: CachedSegment = ifCurrent(this.#segments.peek(key), plan) ??
      { fileId, version, size: plan.position + plan.bytes, windows: [], aborted: undefined }
    let { windows, aborted } = segment
    let index = windows.find(window => window.has(offset))?.index
    if (!plan.indexed && index === undefined) {
      windows = await this.#withWindow(windows, directory, plan)
      index = windows[0]!.index
    }
    if (plan.aborted === null) aborted ??= await readAborted(this.#disk, directory, segmentBase)
    // These files were opened by path, so they could belong to a replacement of the segment.
    if ((await this.#disk.stat(key))?.id !== fileId) throw replacedError(key)
    this.#keep(key, { ...segment, windows, aborted })
    return { index, aborted }
  }

  /** Reads on from the nearest known entry. The new window comes first, and replaces the one that it continues. */
  async #withWindow (windows: readonly IndexWindow[], directory: string, plan: ReadPlan): Promise<IndexWindow[]> {
    const from = windows.flatMap(({ behind, last }) => [behind, last])
      .reduce((best, place) => place.offset <= plan.offset && place.entry > best.entry ? place : best, indexStart)
    const passed = windows.find(({ last }) => last === from)
    const path = segmentPath(directory, plan.segmentBase, 'index')
    const window = await readWindow(this.#disk, path, plan, from, this.#windowBytes)
    window.behind = passed?.first ?? from
    return [window, ...windows.filter(other => other !== passed)].slice(0, windowsMax)
  }

  #keep (key: string, segment: CachedSegment): void {
    this.#segments.add(key, segment)
    for (const window of segment.windows) window.shrink(this.#windowBytes)
    this.#bytes += bytesOf(segment)
    while (this.#bytes > this.#bytesMax && this.#windowBytes > windowBytesMin) this.shrink(this.#windowBytes / 2)
    while (this.#bytes > this.#bytesMax && this.#segments.size > 1) this.#segments.evict()
  }
}

/** Versions restart at 1 when another thread reopens the log, so the size is compared too. */
function ifCurrent (segment: CachedSegment | undefined, plan: ReadPlan): CachedSegment | undefined {
  const isCurrent = segment?.fileId === plan.fileId && segment.version === plan.version &&
    segment.size === plan.position + plan.bytes
  return isCurrent ? segment : undefined
}

function bytesOf ({ windows, aborted }: CachedSegment): number {
  const windowBytes = windows.reduce((sum, { index }) => sum + objectBytes + index.memoryBytes, 0)
  return objectBytes + windowBytes + (aborted?.count ?? 0) * abortedBytes
}
