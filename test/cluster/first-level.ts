/**
 * Makes brokers that know the first feature level alone out of this checkout, as `next-version.ts` makes newer ones.
 */
import { registerHooks } from 'node:module'
import '../from-sources.ts'

const versions = new URL('../../src/base/versions.ts', import.meta.url).href
const range = /(featureRange = \{ min: 1, max: )\d+/

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (url !== versions) return loaded
    const source = String(loaded.source)
    if (!range.test(source)) throw new Error(`${versions} has no range of feature levels`)
    return { ...loaded, source: source.replace(range, '$11') }
  }
})
