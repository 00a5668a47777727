'use strict'
// Loaded into each thread of a process by NODE_OPTIONS: the second reactor ends once the file THREAD_EXIT exists.
const { existsSync } = require('node:fs')
const { threadId } = require('node:worker_threads')

if (threadId === 2) {
  setInterval(() => {
    if (existsSync(process.env.THREAD_EXIT)) process.exit(1)
  }, 20).unref()
}
