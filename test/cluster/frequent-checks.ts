/**
 * Makes brokers check retention and compaction every second instead of every 30 s, so that a trial of minutes sees
 * many rounds. Node loads this module first (`--import` in NODE_OPTIONS, which also reaches the broker's threads).
 */
import { registerHooks } from 'node:module'

const maintenance = new URL('../../src/actors/partition/maintenance.ts', import.meta.url).href

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    return url === maintenance
      ? { ...loaded, source: `${String(loaded.source)}\nretentionPace.checkMs = 1000` }
      : loaded
  }
})
