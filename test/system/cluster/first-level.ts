/**
 * Makes brokers that know the first feature level alone out of this checkout, as `next-version.ts` makes newer ones.
 * With `?max=N` in this module's URL, they know the levels up to N.
 */
import { registerHooks } from 'node:module'
import '../../support/from-sources.ts'

const versions = new URL('../../../src/base/versions.ts', import.meta.url).href
const max = new URL(import.meta.url).searchParams.get('max') ?? '1'
const range = /(featureRange = \{ min: 1, max: )\d+/

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (url !== versions) return loaded
    const source = String(loaded.source)
    if (!range.test(source)) throw new Error(`${versions} has no range of feature levels`)
    return { ...loaded, source: source.replace(range, (_, start: string) => start + max) }
  }
})
