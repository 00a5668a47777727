/** Follows the imports of compiled modules, so that a package ships only the files that its entry points reach. */
import { existsSync, readFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** Declarations keep the ending `.ts` in their imports. */
const relativeImport = /(?:\bfrom |\bimport ?\(?)['"](\.[^'"]*)\.[jt]s['"]/g

/**
 * Returns the paths, relative to `folder`, of the entry points and of all files that they import.
 * @param entries  paths without an ending
 * @param ending   `.js` or `.d.ts`
 */
export function filesReachedFrom (folder, entries, ending) {
  const paths = new Set(entries.map(entry => entry + ending))
  for (const path of paths) {
    for (const [, name] of readFileSync(join(folder, path), 'utf8').matchAll(relativeImport)) {
      const imported = posix.join(posix.dirname(path), name + ending)
      // An example in a comment may import a file of the reader's.
      if (existsSync(join(folder, imported))) paths.add(imported)
    }
  }
  return paths
}
