// Makes each thread report the CPU time of its long event loop turns. Other processes hardly change that time.
const { writeSync } = require('node:fs')

let lastMs
setInterval(() => {
  const { user, system } = process.threadCpuUsage()
  const ms = (user + system) / 1000
  if (ms - lastMs > 50) writeSync(2, `stalled for ${Math.round(ms - lastMs)} ms\n`)
  lastMs = ms
}, 10).unref()
