/** Decodes zstd frames with a context that lasts, unless a frame would leave a large window in it. */
import { addWork, partWork } from '../compression.ts'
import { isZstdFrame, type ZstdFrame, zstdFrameAt, zstdFramesMax } from '../zstd-frame.ts'
import { smallAreaBytes, type Workspace } from './workspace.ts'
import type { ZlibHandle } from './zlib-handle.ts'

/** Producers announce up to this much even for a small batch. Only the part that content has filled takes memory. */
const keptWindowBytesMax = 8 * 2 ** 20

/** Returns false, and leaves the verdict to the library, unless the bytes are just complete frames. */
export function decodeZstd (bytes: Uint8Array, into: Workspace, bytesMax: number, handle: ZlibHandle): boolean {
  const frames: ZstdFrame[] = []
  for (let at = 0; at < bytes.length;) {
    const frame = isZstdFrame(bytes, at) ? zstdFrameAt(bytes, at) : undefined
    if (frame === undefined || frames.push(frame) > zstdFramesMax) return false
    at = frame.end
  }
  for (const { start, end, windowBytes, statedBytes, contentBytesMax } of frames) {
    // A match beyond the window must fail on every replica, also where an earlier frame has left a larger window.
    const needsOwnContext = contentBytesMax > windowBytes || windowBytes > keptWindowBytesMax
    if (start > 0) addWork(needsOwnContext ? partWork.zstd : partWork.reused)
    if (needsOwnContext) handle.close()
    const before = into.end
    handle.write(bytes, start, end, into, bytesMax)
    const contentBytes = into.end - before
    if (windowBytes > keptWindowBytesMax || contentBytes > smallAreaBytes) handle.close()
    if (contentBytes !== (statedBytes ?? contentBytes)) return false
  }
  return frames.length > 0
}
