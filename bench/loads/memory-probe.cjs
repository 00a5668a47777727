'use strict'
// Loaded into each thread of a process by NODE_OPTIONS: writes to MEMORY_PROBE/THREAD, every two seconds, how many
// bytes its ArrayBuffers have.
const { writeFileSync } = require('node:fs')
const { join } = require('node:path')
const { setFlagsFromString } = require('node:v8')
const { runInNewContext } = require('node:vm')
const { threadId } = require('node:worker_threads')

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')
setInterval(() => {
  // What one collection lets go of may have held something else.
  for (let i = 0; i < 3; i++) collect()
  writeFileSync(join(process.env.MEMORY_PROBE, String(threadId)), String(process.memoryUsage().arrayBuffers))
}, 2000).unref()
