'use strict'
// For preloads that patch a class of the build. Unlike from-sources.ts, this leaves the broker its bundles, which start
// with far less CPU.
const { registerHooks } = require('node:module')

/** Calls `patch` with the class of that name, once the bundle that declares it has been evaluated on this thread. */
exports.patchClass = (name, patch) => {
  const key = Symbol(name).toString()
  globalThis[key] = patch
  registerHooks({
    load (url, context, nextLoad) {
      const loaded = nextLoad(url, context)
      if (!url.includes('/dist/bundles/')) return loaded
      const text = String(loaded.source)
      if (!text.includes(`\nvar ${name} = class `)) return loaded
      return { ...loaded, source: `${text}\nglobalThis['${key}'](${name})` }
    }
  })
}
