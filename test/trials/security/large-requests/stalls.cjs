// Makes each thread note the CPU time of its long event loop turns. Other processes hardly change that time.
const { appendFileSync } = require('node:fs')

let lastMs
setInterval(() => {
  const { user, system } = process.threadCpuUsage()
  const ms = (user + system) / 1000
  if (ms - lastMs > 50) appendFileSync(process.env.STALLS_FILE, `${Math.round(ms - lastMs)}\n`)
  lastMs = ms
}, 10).unref()
