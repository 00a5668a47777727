/**
 * The memory into which a thread decompresses one batch after another.
 *
 * ```
 *  [ output so far | free | the block that WebAssembly is decoding ]
 *                  ^end
 * ```
 * A small area is kept. Output that outgrows it moves to a large one, which is held weakly: a run of large batches
 * shares it, and the first full garbage collection after them frees it. Only pages that were written take memory.
 */
import { copyBytes } from '../../../base/copy-bytes.ts'
import type { WasmInstance } from '../../../base/encoding/wasm.ts'
import { type BlockFormat, compileBlockDecoders, overrunBytes } from './block-decoders.ts'

/** Producers' default limits keep a batch below 1 MiB. */
export const smallAreaBytes = 1.25 * 2 ** 20

type Area = WasmInstance<BlockFormat>

/** WebAssembly is turned off, the processor lacks vector instructions, or the address space is limited. */
export class WorkspaceError extends Error {}

let instantiate: ((memoryBytes: number) => Area) | undefined

function newArea (bytes: number): Area {
  try {
    return (instantiate ??= compileBlockDecoders())(bytes)
  } catch (error) {
    throw new WorkspaceError((error as Error).message)
  }
}

export class Workspace {
  end = 0
  readonly #small = newArea(smallAreaBytes)
  #large: WeakRef<Area> | undefined
  #area = this.#small

  /** {@link reserve} may replace it. */
  get memory (): Uint8Array {
    return this.#area.memory
  }

  /** Returns how much output fits beside a block without a larger area. It may be negative. */
  freeBeside (block: Uint8Array): number {
    return this.memory.length - this.end - block.length - 2 * overrunBytes
  }

  /** Makes room for `count` bytes after the output. */
  reserve (count: number): void {
    const needed = this.end + count
    if (needed <= this.memory.length) return
    let large = this.#large?.deref()
    if (large === undefined || large.memory.length < needed) {
      // The outgrown areas are garbage, so the steps are large.
      let bytes = smallAreaBytes
      while (bytes < needed) bytes *= 4
      this.#large = new WeakRef(large = newArea(bytes))
    }
    large.memory.set(this.memory.subarray(0, this.end))
    this.#area = large
  }

  append (bytes: Uint8Array): void {
    this.reserve(bytes.length)
    copyBytes(bytes, this.memory, this.end)
    this.end += bytes.length
  }

  /** Appends a block's content. Returns false, and appends nothing, if it is invalid or larger than `bytesMax`. */
  decode (format: BlockFormat, block: Uint8Array, bytesMax: number): boolean {
    this.reserve(bytesMax + block.length + 2 * overrunBytes)
    const { memory, functions } = this.#area
    const at = memory.length - overrunBytes - block.length
    copyBytes(block, memory, at)
    const end = functions[format](at, at + block.length, this.end, this.end + bytesMax)
    if (end >= 0) this.end = end
    return end >= 0
  }

  clear (): void {
    this.end = 0
    this.#area = this.#small
  }
}
