'use strict'
// A preload that disturbs the writes to a folder store while the folder FAULTS has one of these files:
// - `hang` is a named pipe. Opening it blocks a thread of libuv's pool, as a dead network mount does.
// - `crash` ends the calling thread, once.
// - `unstartable` makes the next thread fail at its start.
const fs = require('node:fs')
const { syncBuiltinESMExports } = require('node:module')
const { join } = require('node:path')

const [hang, hung, crash, unstartable] = ['hang', 'hung', 'crash', 'unstartable']
  .map(name => join(process.env.FAULTS, name))
if (fs.existsSync(unstartable)) {
  fs.rmSync(unstartable)
  throw new Error('too many open files')
}
const { rename } = fs.promises
fs.promises.rename = async (from, to) => {
  if (from.includes('/archive/') && fs.existsSync(crash)) {
    fs.rmSync(crash)
    process.exit(1)
  }
  if (from.includes('/archive/') && fs.existsSync(hang)) {
    fs.appendFileSync(hung, '.')
    await fs.promises.open(hang, 'r')
  }
  await rename(from, to)
}
syncBuiltinESMExports()
