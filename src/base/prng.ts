/** The source of all randomness: `cryptoRandom` in production, `seededRandom` in tests and simulations. */

export interface RandomSource {
  /** Returns a uniform number in [0, 1). */
  next(): number
  /** Returns a uniform uint32. */
  uint32(): number
}

/** Numbers are drawn in bulk, because a call for hundreds costs hardly more than a call for one. */
const drawn = new Uint32Array(256)
let drawnCount = 0

/** The random source for production. It uses the global `crypto`, which Node loads only on first use. */
export const cryptoRandom: RandomSource = {
  next: () => Math.random(),
  uint32: () => {
    if (drawnCount === 0) drawnCount = crypto.getRandomValues(drawn).length
    return drawn[--drawnCount]!
  }
}

/** Returns a small, fast generator (sfc32) that gives the same numbers for the same seed on every machine. */
export function seededRandom (seed: number): RandomSource {
  let a = 0x9e3779b9 | 0
  let b = 0x243f6a88 | 0
  let c = seed | 0
  let d = 1
  const uint32 = (): number => {
    const t = (((a + b) | 0) + d) | 0
    d = (d + 1) | 0
    a = b ^ (b >>> 9)
    b = (c + (c << 3)) | 0
    c = ((c << 21) | (c >>> 11)) + t | 0
    return t >>> 0
  }
  for (let i = 0; i < 12; i++) uint32()
  return { uint32, next: () => uint32() / 4294967296 }
}

/** Returns a uniform integer below 2^53. */
export function uint53 (random: RandomSource): number {
  return random.uint32() * 2 ** 21 + (random.uint32() >>> 11)
}

/** Returns a random version-4 UUID as 32 lower-case hex digits. */
export function uuidHex (random: RandomSource): string {
  const words = [random.uint32(), random.uint32(), random.uint32(), random.uint32()]
  words[1] = ((words[1]! & 0xffff0fff) | 0x4000) >>> 0
  words[2] = ((words[2]! & 0x3fffffff) | 0x80000000) >>> 0
  return words.map(word => word.toString(16).padStart(8, '0')).join('')
}
