'use strict'
// NODE_OPTIONS loads this into each thread of a broker, where it counts actor messages and file operations. A
// connection to the socket COUNT_PROBE/PID-THREAD gets the counts. The probe changes the code as it is loaded, so it
// works with earlier commits, with sources and with builds, and other brokers pay nothing for it.
const fs = require('node:fs')
const { registerHooks } = require('node:module')
const { createServer } = require('node:net')
const { join } = require('node:path')
const { threadId } = require('node:worker_threads')

const [received, raft, others] = [new Map(), new Map(), new Map()]
const add = (counts, name) => counts.set(name, (counts.get(name) ?? 0) + 1)

globalThis.countHop = () => add(others, 'ring hops')
globalThis.countMessage = message => {
  const { kind } = message
  add(received, kind)
  if (kind === 'raft-in') add(raft, message.message.kind)
  return message
}

registerHooks({
  load (url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    const text = String(loaded.source)
    if (!text.includes('endless message loop between actors')) return loaded
    const source = [
      [/(\.actor!?\.receive\()(\w+)/, '$1countMessage($2)'],
      [/#receiveFrame ?\([^)]*\)(: void)? ?\{/, '$& countHop();']
    ].reduce((code, [place, counting]) => {
      if (!place.test(code)) throw new Error(`${url} no longer has ${place}`)
      return code.replace(place, counting)
    }, text)
    listen()
    return { ...loaded, source }
  }
})

/** By descriptor, the counts to which a write and a sync add. */
const files = []

function countsOfFile (path, flags) {
  if (/\/journal-[^/]+$/.test(path)) return { write: ['journal writes'], sync: [] }
  const [write, sync] = /\d\.log$/.test(path) ? ['segment writes', 'segment syncs'] : ['other writes', 'other syncs']
  return { write: flags & fs.constants.O_DSYNC ? [write, sync] : [write], sync: [sync] }
}

const { open } = fs
fs.open = (path, ...rest) => {
  const done = rest.pop()
  open(path, ...rest, (error, fd) => {
    if (error === null) files[fd] = countsOfFile(path, rest[0])
    done(error, fd)
  })
}

for (const call of ['write', 'writev', 'writeSync', 'writevSync', 'fsync', 'fdatasync']) {
  const [original, operation] = [fs[call], call.startsWith('write') ? 'write' : 'sync']
  fs[call] = (fd, ...rest) => {
    for (const name of files[fd]?.[operation] ?? []) add(others, name)
    return original(fd, ...rest)
  }
  // `promisify` finds the names of the results under a symbol. Without them, the logger repeats its line for ever.
  for (const symbol of Object.getOwnPropertySymbols(original)) fs[call][symbol] = original[symbol]
}

let server
/** Only threads with actors listen. A pool's threads block while they wait for work, and would not respond. */
function listen () {
  const counts = () => JSON.stringify({ received: [...received], raft: [...raft], others: [...others] })
  const path = join(process.env.COUNT_PROBE, `${process.pid}-${threadId}`)
  server ??= createServer(socket => socket.end(counts())).listen(path).unref()
}
