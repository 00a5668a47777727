'use strict'
// Loads the bundle of build.ts, and serves a test's imports of `src` from it.
const { existsSync, readFileSync, writeFileSync } = require('node:fs')
const { createRequire, registerHooks } = require('node:module')
const { join } = require('node:path')
const { pathToFileURL } = require('node:url')
const { Script } = require('node:vm')

/** Returns a function for each path that returns the module's exports, and one that stores the compiled code. */
exports.loadBundle = filename => {
  const codeFile = `${filename}.code`
  const script = new Script(`(function (module, require) {${readFileSync(filename, 'latin1')}\n})`, {
    filename,
    cachedData: existsSync(codeFile) ? readFileSync(codeFile) : undefined
  })
  const module = {}
  script.runInThisContext()(module, createRequire(filename))
  return { modules: module.exports, saveCode: () => writeFileSync(codeFile, script.createCachedData()) }
}

exports.importFromBundle = filename => {
  const root = pathToFileURL(join(__dirname, '../../../')).href
  let modules
  const exportsOf = path => (modules ??= exports.loadBundle(filename).modules)[path]?.()
  globalThis[Symbol.for('bundled source')] = exportsOf
  registerHooks({
    load (url, context, nextLoad) {
      const path = url.slice(root.length)
      const found = url.startsWith(`${root}src/`) && exportsOf(path)
      if (!found) return nextLoad(url, context)
      restoreNames(found)
      const source = `export const { ${Object.keys(found)} } = globalThis[Symbol.for('bundled source')]('${path}')`
      return { format: 'module', source, shortCircuit: true }
    }
  })
}

/** The bundler renames some classes, and tap compares errors by name. Its own option for that would slow every closure. */
function restoreNames (moduleExports) {
  for (const [name, value] of Object.entries(moduleExports)) {
    const isRenamed = typeof value === 'function' && value.name !== name && value.name.replace(/^_|\d+$/g, '') === name
    if (isRenamed) Object.defineProperty(value, 'name', { value: name })
  }
}
