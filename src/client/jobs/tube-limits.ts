/** Describes the limits of a tube in words. */
import { spanAsText } from '../../base/text/span.ts'
import type { TubeCounts, TubeLimits } from './job-client.ts'

export function limitsAsText (limits: TubeLimits): string {
  const { concurrency, keyConcurrency, rate, perMs, burst, isStrict, attemptsMax } = limits
  const { keyRate = 0, keyPerMs = 0, keyBurst = 0 } = limits
  return [
    concurrency > 0 && `concurrency ${concurrency}`,
    keyConcurrency > 0 && `key concurrency ${keyConcurrency}`,
    rate > 0 && `rate ${rate}/${spanAsText(perMs)}`,
    rate > 0 && !isStrict && `burst ${burst || rate}`,
    keyRate > 0 && `key rate ${keyRate}/${spanAsText(keyPerMs)}`,
    keyBurst > 0 && `key burst ${keyBurst}`,
    attemptsMax > 0 && `attempts ${attemptsMax}`
  ].filter(Boolean).join(', ')
}

/** Describes the limit that keeps the tube's ready jobs from workers, or returns undefined if none does. */
export function holdAsText ({ heldBy, limits }: TubeCounts): string | undefined {
  if (heldBy === 'keyHold') return 'a postponed job holds their key until it is due, kicked or cancelled'
  if (limits === null) return undefined
  switch (heldBy) {
    case 'concurrency':
      return `the tube has reached its concurrency of ${limits.concurrency}`
    case 'keyConcurrency':
      return `each of their keys has reached the key concurrency of ${limits.keyConcurrency}`
    case 'rate':
      return `the tube has reached its rate of ${limits.rate} in ${spanAsText(limits.perMs)}`
    case 'keyRate':
      return `their key has reached the key rate of ${limits.keyRate!} in ${spanAsText(limits.keyPerMs!)}`
    case 'pause':
    case undefined:
      return undefined
  }
}
