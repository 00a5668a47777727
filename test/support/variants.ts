/**
 * Loads folders of src again with small changes to their text: a planted bug, or a smaller bound. Each variant is a set
 * of modules of its own, so several live beside each other in one process. What is private becomes public, so that
 * objects can be copied and compared; nothing else changes.
 */
import { registerHooks } from 'node:module'

/** One change of the text; what is searched for is there exactly once, else the change is out of date. */
export interface Change {
  readonly file: string
  readonly find: string
  readonly replace: string
}

interface Variant {
  /** Folders or single files. */
  readonly folders: readonly string[]
  readonly changes: readonly Change[]
}

const source = new URL('../../src/', import.meta.url).href
const variants: Variant[] = []

function changed (name: string, text: string, changes: readonly Change[]): string {
  for (const { file, find, replace } of changes) {
    if (file !== name) continue
    if (text.split(find).length !== 2) throw new Error(`${file} must have exactly once: ${find}`)
    text = text.replace(find, () => replace)
  }
  return text.replace(/#(?=[a-z]\w*)/g, '_')
}

const isIn = (url: string, { folders }: Variant): boolean =>
  folders.some(folder => `${url}/`.startsWith(`${source}${folder}/`))

registerHooks({
  resolve (specifier, context, nextResolve) {
    const resolved = nextResolve(specifier, context)
    const number = /\?variant=(\d+)$/.exec(context.parentURL ?? '')?.[1]
    if (number === undefined || !isIn(resolved.url, variants[Number(number)]!) || resolved.url.includes('?')) {
      return resolved
    }
    return { ...resolved, url: `${resolved.url}?variant=${number}` }
  },
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const variant = /\/([\w-]+\.ts)\?variant=(\d+)$/.exec(url)
    if (variant === null) return loaded
    const text = typeof loaded.source === 'string'
      ? loaded.source
      : new TextDecoder().decode(loaded.source as Uint8Array)
    return { ...loaded, source: changed(variant[1]!, text, variants[Number(variant[2])]!.changes) }
  }
})

/** @returns what loads a module of the variant, by its path in src */
export function makeVariant (
  folders: readonly string[],
  changes: readonly Change[]
): <Module>(path: string) => Promise<Module> {
  const query = `?variant=${variants.push({ folders, changes }) - 1}`
  return async path => await import(`${source}${path}${query}`)
}
