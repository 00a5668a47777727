/**
 * Moves the date of a process, so that stored deadlines and retention times mean the same whenever a test runs.
 * A child process loads this module first (`--import` in NODE_OPTIONS, which its threads inherit).
 */
const variable = 'TEST_DATE_SHIFT_MS'
const realNow = Date.now

let shiftMs = Number(process.env[variable] ?? 0)
Date.now = () => realNow() + shiftMs

/** The date of this process goes on from `wallMs`. @returns the environment that gives a child process the same date */
export function setDate (wallMs: number): Record<string, string> {
  shiftMs = wallMs - realNow()
  return { [variable]: String(shiftMs), NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} --import ${import.meta.url}` }
}

/** Returns to the real date, for the test files that share this process. */
export function resetDate (): void {
  shiftMs = 0
}
