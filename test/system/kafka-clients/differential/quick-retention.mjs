/** Preloaded into brokers, it makes them check retention every second. RingMQ has no setting for that. */
import { registerHooks } from 'node:module'

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    // The constant is in a bundle or, in an older checkout, in its source file. Up to 0.6.0 it was `retentionPace`.
    const name = ['retentionTiming', 'retentionPace'].find(one => loaded.source?.includes(`const ${one} = `))
    if (name === undefined) return loaded
    return { ...loaded, source: `${String(loaded.source)}\n${name}.checkMs = 1000\n` }
  }
})
