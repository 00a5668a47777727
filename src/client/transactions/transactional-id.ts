/**
 * Generates the transactional ids of producers and consumers that were given none. Such an id is random, so it never
 * fences another process, and its form may change between versions.
 */
import { cryptoRandom, uuidHex } from '../../base/prng.ts'

/**
 * Returns the prefix of the generated ids of a group or a user, which one prefixed ACL can cover. With a dash as the
 * separator, the prefix of the group `billing` would also cover the group `billing-eu`.
 */
export const generatedIdPrefix = (owner: string): string => `${owner}/`

export const generateTransactionalId = (owner: string): string => generatedIdPrefix(owner) + uuidHex(cryptoRandom)
