// Holds back the network actor of the first thread, as a slow thread does, until its periodic work has run 30 times.
const { parentPort, threadName } = require('node:worker_threads')

if (threadName === 'reactor-0') {
  const callbacks = []
  const timers = require('node:timers')
  const { setInterval } = timers
  timers.setInterval = (callback, periodMs) => {
    callbacks.push(callback)
    return setInterval(callback, periodMs)
  }
  const { on } = parentPort
  let isLate = true
  parentPort.on = (type, listener) => on.call(parentPort, type, call => {
    if (isLate && call.path?.[0] === 'start') {
      isLate = false
      for (let round = 0; round < 30; round++) for (const callback of [...callbacks]) callback()
      require('node:fs').writeSync(1, `${callbacks.length} timers ran early\n`)
    }
    listener(call)
  })
}
