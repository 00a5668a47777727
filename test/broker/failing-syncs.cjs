'use strict'
// Loaded into each thread of a process by NODE_OPTIONS: every fdatasync fails while the file FAILING_SYNCS exists.
const fs = require('node:fs')

const { fdatasync } = fs
fs.fdatasync = (fd, done) => {
  if (!fs.existsSync(process.env.FAILING_SYNCS)) return fdatasync(fd, done)
  setImmediate(done, Object.assign(new Error('EIO: i/o error, fdatasync'), { code: 'EIO' }))
}
