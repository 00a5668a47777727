/** Preloaded into brokers, it makes them check retention every second. RingMQ has no setting for that. */
import { registerHooks } from 'node:module'

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    // The constant is in a bundle or, in an older checkout, in its source file.
    if (!loaded.source?.includes('const retentionPace = ')) return loaded
    return { ...loaded, source: `${String(loaded.source)}\nretentionPace.checkMs = 1000\n` }
  }
})
