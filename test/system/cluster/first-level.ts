/**
 * Makes brokers that know the first feature level alone out of this checkout, as `next-version.ts` makes newer ones.
 * With `?max=N` in this module's URL, they know the levels up to N.
 */
import { registerHooks } from 'node:module'

const max = new URL(import.meta.url).searchParams.get('max') ?? '1'
const range = /(featureRange = \{\s+min: 1,\s+max: )\d+/

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.includes('/dist/bundles/')) return loaded
    const source = String(loaded.source)
    if (!source.includes('const featureRange = ')) return loaded
    if (!range.test(source)) throw new Error(`${url} has no range of feature levels`)
    return { ...loaded, source: source.replace(range, (_, start: string) => start + max) }
  }
})
