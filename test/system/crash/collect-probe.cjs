// Makes each thread of the process collect its garbage every second, while the file that COLLECT_PROBE names exists.
const { existsSync } = require('node:fs')
const { setFlagsFromString } = require('node:v8')
const { runInNewContext } = require('node:vm')

setFlagsFromString('--expose-gc')
const collect = runInNewContext('gc')
setInterval(() => {
  if (existsSync(process.env.COLLECT_PROBE)) collect({ type: 'major', flavor: 'last-resort' })
}, 1000).unref()
