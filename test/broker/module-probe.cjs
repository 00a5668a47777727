'use strict'
// Loaded into each thread of a process by NODE_OPTIONS: keeps a list of the thread's modules in MODULE_PROBE/THREAD.
const { renameSync, writeFileSync } = require('node:fs')
const { registerHooks } = require('node:module')
const { join } = require('node:path')
const { threadId } = require('node:worker_threads')

const urls = new Set()
registerHooks({
  resolve (name, context, next) {
    const resolved = next(name, context)
    urls.add(resolved.url)
    return resolved
  }
})
const path = join(process.env.MODULE_PROBE, String(threadId))
setInterval(() => {
  // The hook does not see the built-in modules that Node itself or `getBuiltinModule` loads.
  const builtIn = process.moduleLoadList.map(entry => entry.replace('NativeModule ', 'node:'))
  writeFileSync(`${path}.new`, JSON.stringify({ atMs: Date.now(), modules: [...urls, ...builtIn] }))
  renameSync(`${path}.new`, path)
}, 100).unref()
