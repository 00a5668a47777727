/**
 * The seed from which random tests start. `npm test` always takes the same one, so that a test fails only because of a
 * change. `npm run trial fresh` takes a new one, and `TEST_SEED=N` a given one.
 */
export const firstSeed = Number(process.env.TEST_SEED ?? 1)

/** @returns `count` seeds from the first one on */
export function testSeeds (count: number): number[] {
  return Array.from({ length: count }, (_, index) => firstSeed + index)
}
