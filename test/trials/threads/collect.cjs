'use strict'
// Preloaded on each thread of the compiled broker. At SIGUSR2, each does what it does by itself at its first rest, and
// reports that. The memory that is then left does not depend on when the threads have rested or collected garbage.
const { existsSync, writeSync } = require('node:fs')
const { isMainThread, threadId } = require('node:worker_threads')

function collect () {
  require(`${process.env.COMPILED_ROOT}/dist/runtime/threads/start-garbage.js`).collectStartGarbage()
  // Up to 0.6.0, the folder was dist/linux.
  const paths = ['runtime/linux', 'linux'].map(folder => `${process.env.COMPILED_ROOT}/dist/${folder}/trim-memory.js`)
  require(paths.find(existsSync)).trimMemory()
  writeSync(1, `thread ${threadId} has collected\n`)
}

const channel = new BroadcastChannel('collect')
channel.onmessage = collect
channel.unref()
if (isMainThread) {
  process.on('SIGUSR2', () => {
    channel.postMessage(null)
    collect()
  })
}
