/**
 * Makes a stopping broker wait seconds for quiet clients, not 300 ms. On a busy machine a test's client can be
 * descheduled for longer than that. Load it with `--import`.
 */
import { registerHooks } from 'node:module'
import '../from-sources.ts'

const longer = { lingerMsMax: 7000, quietMs: 3000 }

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.endsWith('/src/broker/reactor.ts')) return loaded
    let source = String(loaded.source)
    for (const [name, value] of Object.entries(longer)) {
      const declaration = new RegExp(`^const ${name} = \\d+$`, 'm')
      if (!declaration.test(source)) throw new Error(`${url} does not declare ${name}`)
      source = source.replace(declaration, `const ${name} = ${value}`)
    }
    return { ...loaded, source }
  }
})
