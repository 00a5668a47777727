/**
 * The indexes of the 32-bit words that one thread shares with all others: the flags through which they wake it, and the
 * values that the supervisor watches. Each word that is used for waking has a cache line of its own.
 */

/** A sleeping thread waits on this counter. To wake the thread, increment the counter and call `Atomics.notify`. */
export const bellWord = 0
/** 1 while the thread sleeps and must be woken. The owner sets it, and the waking thread clears it. */
export const sleepingWord = 32
/** 1 if the thread may have unread messages. Senders set this flag. The thread clears it before polling its rings. */
export const mailWord = 48
/** The heartbeat counter, which the thread increments periodically as long as its event loop runs. */
export const beatWord = 64
/** The id of the actor that is running or ran last, or -1. Writes are not atomic, so use it only for logging. */
export const currentActorWord = 65
/** How busy the thread's event loop was between its last two heartbeats, in thousandths. The thread writes it. */
export const utilizationWord = 66
/** The steps that the thread has made in closing its actors at shutdown. Only the thread itself writes it. */
export const closedWord = 67
/** The kernel's id of the thread, or 0 if unknown. Only the thread itself writes it. */
export const taskIdWord = 68

const wordCount = 96

export function createThreadWords (): SharedArrayBuffer {
  const shared = new SharedArrayBuffer(wordCount * 4)
  new Int32Array(shared)[currentActorWord] = -1
  return shared
}
