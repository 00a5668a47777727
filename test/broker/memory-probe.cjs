// Gives the process a limit of 512 MiB, and makes it read its use of memory from the file that MEMORY_PROBE names.
const fs = require('node:fs')

const { readFileSync } = fs
fs.readFileSync = (path, ...rest) =>
  readFileSync(path === '/proc/self/status' ? process.env.MEMORY_PROBE : path, ...rest)
require('node:module').syncBuiltinESMExports()
process.constrainedMemory = () => 512 * 2 ** 20
