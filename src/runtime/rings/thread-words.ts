/**
 * The indexes of the 32-bit words that one thread shares with all others: the doorbell by which they wake it, and the
 * values that the supervisor watches. The doorbell's words each have a cache line of their own.
 */

/** The value that a sleeping thread waits on. Any other thread rings the bell by incrementing it. */
export const bellWord = 0
/** 1 while the thread sleeps and must be woken. The owner sets it, and the waking thread clears it. */
export const sleepingWord = 32
/** 1 when a ring may hold frames for the thread. Publishers set it, and the owner clears it before polling. */
export const mailWord = 48
/** The heartbeat counter, which the thread increments periodically as long as its event loop runs. */
export const beatWord = 64
/**
 * The actor whose `receive` is running or ran last, or -1. The owner writes it without a fence, so it is only for logs.
 */
export const currentActorWord = 65
/** Share of the last beat interval that the event loop was busy, in thousandths. Written by its owner. */
export const utilizationWord = 66
/** The number of actors that the thread has closed during shutdown. Written by its owner. */
export const closedWord = 67
/** The kernel's id of the thread, or 0. Written by its owner. */
export const taskIdWord = 68

const wordCount = 96

export function createThreadWords (): SharedArrayBuffer {
  const shared = new SharedArrayBuffer(wordCount * 4)
  new Int32Array(shared)[currentActorWord] = -1
  return shared
}
