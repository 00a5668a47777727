/** Warns of a mistake in the program that the SDK tolerates, because earlier versions did. */

/** A program may put data into the names of its fields, so the number of different warnings is limited. */
const warningsMax = 100
const warned = new Set<string>()

/** Whether {@link warnOnce} would emit a warning with this key: building its text may cost too much for each message. */
export const isNewWarning = (key: string): boolean => warned.size < warningsMax && !warned.has(key)

/** Emits a process warning, once for each key. */
export function warnOnce (text: string, key = text): void {
  if (!isNewWarning(key)) return
  warned.add(key)
  process.emitWarning(text, 'RingMQWarning')
}
