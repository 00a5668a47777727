/** Checks a limit from both sides. */

/**
 * Runs a scenario with a limit of `needed`, and with one less.
 * @param run  returns the error code of the request that reaches the limit
 * @returns the two error codes, in that order
 */
export const atAndBelow = (needed: number, run: (limit: number) => number): number[] => [run(needed), run(needed - 1)]
