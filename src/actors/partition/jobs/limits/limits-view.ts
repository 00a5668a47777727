/** Shows an operator a tube's limits and fairness keys, and why its ready jobs are not given to workers. */
import type { TubeCounts } from '../messages.ts'
import type { Tube } from '../queue/tube.ts'

const busiestKeysMax = 10

type LimitsView = Pick<TubeCounts, 'limits' | 'heldBy' | 'keys' | 'keysAtLimit' | 'busiestKeys'>

/** @param namesKeys Whether to list the fairness keys with the most ready jobs, which takes a scan of all keys. */
export function limitsView (tube: Tube, namesKeys: boolean): LimitsView {
  const { limiter, keys, heldBy } = tube
  return {
    ...limiter !== undefined && { limits: limiter.limits },
    ...heldBy !== undefined && { heldBy },
    ...keys !== undefined && { keys: keys.keyCount, keysAtLimit: keys.fullCount },
    ...keys !== undefined && namesKeys && { busiestKeys: keys.busiest(busiestKeysMax, tube.running) }
  }
}
