/**
 * Tells RingMQ's test runner of crashes and failed assertions. A broker recovers from most of them, and tests turn its
 * log off, so the runner could not otherwise tell them from the effects of a busy machine.
 */

export const crashLogVariable = 'CRASH_LOG_FOR_RINGMQ_TESTS'

/** Appends a line to the file that the runner has named. Outside the tests, it does nothing. */
export function noteCrash (what: string): void {
  try {
    const file = process.env[crashLogVariable]
    if (file !== undefined) process.getBuiltinModule('node:fs').appendFileSync(file, `${what.split('\n')[0]}\n`)
  } catch {} // This must not replace the error that is being reported.
}
