/** Lends the memory for downloads of chunks. A new buffer for each would need fresh pages from the kernel. */

/** Chunks differ a little in size, and should still fit into each other's buffers. */
const stepBytes = 1 << 20
/** The buffers of earlier downloads, until they are collected. */
const spares: Array<WeakRef<Uint8Array>> = []

export async function withSpare<Result> (bytes: number, use: (spare: Uint8Array) => Promise<Result>): Promise<Result> {
  // Many small downloads run at once, and must not keep large buffers alive.
  if (bytes <= 2 * stepBytes) return await use(Buffer.allocUnsafeSlow(bytes))
  let spare = spares.pop()?.deref()
  if (spare === undefined || spare.length < bytes) {
    spare = Buffer.allocUnsafeSlow(Math.ceil(bytes / stepBytes) * stepBytes)
  }
  // The buffer is dropped after a failure, because a read that was given up may still write to it.
  const result = await use(spare.subarray(0, bytes))
  spares.push(new WeakRef(spare))
  return result
}
