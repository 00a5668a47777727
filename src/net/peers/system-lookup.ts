/** Looks host names up as `net.connect` does, and logs the lookups that fail or are slow. */
import { systemClock } from '../../base/clock.ts'
import type { Logger } from '../../base/logging/logger.ts'
import { RateLimitedLogger } from '../rate-limited-logger.ts'
import type { LookUp, Resolution } from './resolver.ts'

const slowMs = 1000

/** @param stopped  ends the logging, because a lookup may outlast the broker and its log */
export function systemLookUp (logger: Logger, stopped?: AbortSignal, clock = systemClock): LookUp {
  const warnings = new RateLimitedLogger(logger)
  return async (host, known) => {
    const startMs = clock.monotonicMs()
    const resolution = await askSystem(host)
    const { failure, addresses = known } = resolution
    const now = clock.monotonicMs()
    const tookMs = Math.round(now - startMs)
    if (stopped?.aborted !== true && (failure !== undefined || tookMs >= slowMs)) {
      const text = failure === undefined ? 'a DNS lookup was slow' : `a DNS lookup failed: ${failure}`
      warnings.warn(host, now, { host, tookMs, addresses }, text)
    }
    return resolution
  }
}

async function askSystem (host: string): Promise<Resolution> {
  const dns = process.getBuiltinModule('node:dns')
  const hints = process.platform === 'win32' ? 0 : dns.ADDRCONFIG
  return await new Promise(resolve =>
    dns.lookup(host, { all: true, hints }, (error, found) => {
      resolve(error ? { failure: error.code ?? error.message } : { addresses: found.map(({ address }) => address) })
    })
  )
}
