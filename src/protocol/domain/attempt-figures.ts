/**
 * What a leader measures about the attempts in one tube. The figures are one list of sums, so that those of a period
 * are the difference of two lists.
 *
 * ```
 *  a count for each outcome | waits: a count for each bucket, then their seconds | runs: the same
 * ```
 */

/**
 * How an attempt has ended. The worker has completed the job, released it to be `retried`, buried it as `failed`, or
 * `postponed` it without using up an attempt. Or the attempt has `stalled`, or the job was `cancelled` while it ran.
 */
export const attemptOutcomes = ['completed', 'retried', 'failed', 'stalled', 'postponed', 'cancelled'] as const
export type AttemptOutcome = typeof attemptOutcomes[number]

/** The inclusive upper bounds of the buckets, in seconds. One more bucket takes the rest. */
export const durationBounds = [0.005, 0.025, 0.1, 0.25, 0.5, 1, 2.5, 10, 30, 60, 300, 900, 3600]

const width = durationBounds.length + 2
const starts = { wait: attemptOutcomes.length, run: attemptOutcomes.length + width }
export type JobDuration = keyof typeof starts

export const noFigures = (): number[] => new Array<number>(starts.run + width).fill(0)

export function addDuration (figures: number[], name: JobDuration, ms: number): void {
  const seconds = Math.max(0, ms) / 1000
  let bucket = 0
  while (bucket < durationBounds.length && seconds > durationBounds[bucket]!) bucket++
  figures[starts[name] + bucket]!++
  figures[starts[name] + width - 1]! += seconds
}

export function addAttempt (figures: number[], outcome: AttemptOutcome, runMs: number): void {
  figures[attemptOutcomes.indexOf(outcome)]!++
  addDuration(figures, 'run', runMs)
}

export const attemptsIn = (figures: readonly number[] = []): Record<AttemptOutcome, number> =>
  Object.fromEntries(attemptOutcomes.map((name, i) => [name, figures[i] ?? 0])) as Record<AttemptOutcome, number>

export const durationsIn = (figures: readonly number[], name: JobDuration): { counts: number[], seconds: number } => ({
  counts: figures.slice(starts[name], starts[name] + width - 1),
  seconds: figures[starts[name] + width - 1]!
})
