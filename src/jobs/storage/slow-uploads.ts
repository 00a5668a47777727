/**
 * Tells a slow upload from a silent connection. A server responds only to a whole request, and the buffers of kernels
 * and proxies hide its progress from the sender. A second copy would take half of a slow link from the first. So the
 * second connection measures the link with a sample, and the upload gets the time that it needs at that speed.
 */
import { systemClock } from '../../base/clock.ts'

/** The sample delays the upload by this share of its time. */
const sampleShare = 1 / 32
/** Smaller requests fit into the first packets that TCP sends at once. */
const smallBytesMax = 16 * 1024

/**
 * Returns how long an upload takes.
 * @param roundTripMs  the time for a small request on an idle link
 * @param send         resolves when the server has received the sample
 */
export async function uploadMsOf (
  bytes: number,
  roundTripMs: number,
  send: (sample: string) => Promise<unknown>
): Promise<number> {
  if (bytes <= smallBytesMax) return 0
  const startMs = systemClock.monotonicMs()
  await send('0'.repeat(bytes * sampleShare))
  return (systemClock.monotonicMs() - startMs - roundTripMs) / sampleShare
}
