// Makes the process read the kernel's files about memory from below the folder that IMITATED_ROOT names.
const fs = require('node:fs')

const { readFileSync } = fs
const imitated = /^\/(sys\/fs\/cgroup\/|proc\/(self\/(cgroup|status)|meminfo|sys\/vm\/swappiness)$)/
fs.readFileSync = (path, ...rest) =>
  readFileSync(typeof path === 'string' && imitated.test(path) ? process.env.IMITATED_ROOT + path : path, ...rest)
require('node:module').syncBuiltinESMExports()
process.constrainedMemory = () => 0
