/** Preloaded into brokers, it makes them check retention every second. RingMQ has no setting for that. */
import { registerHooks } from 'node:module'
import '../../from-sources.ts'

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.endsWith('/src/actors/partition/maintenance.ts')) return loaded
    return { ...loaded, source: `${String(loaded.source)}\nretentionPace.checkMs = 1000\n` }
  }
})
