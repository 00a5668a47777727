/** Warns of a call that may be meant, and that harms nobody if it is not. Any other mistake is an error. */

/** The maximum number of distinct warnings, whose texts may contain names from the program's data. */
const warningsMax = 100
/** The keys of the warnings so far. Tests clear it. */
export const warned = new Set<string>()

export function warnOnce (text: string, key = text): void {
  if (warned.size >= warningsMax || warned.has(key)) return
  warned.add(key)
  warn(text)
}

export const warn = (text: string): void => process.emitWarning(text, 'RingMQWarning')
