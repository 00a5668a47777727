'use strict'
// Preloaded into a broker, where each SIGUSR2 makes appends expensive, or cheap again. An expensive append keeps its
// thread busy for SLOW_APPEND_MS without using a core, and counts as that much work. The broker always sees idle cores.
//
// The thread blocks for SLOW_TURN_MS in each turn until it has served that time, and forgets what it cannot serve. So
// it is saturated like a thread with many clients, but has no backlog that would hide the pauses of moves.
const { getEnvironmentData, isMainThread, setEnvironmentData } = require('node:worker_threads')
const { patchClass } = require('../../support/patch-class.cjs')

const [appendMs, turnMs] = [Number(process.env.SLOW_APPEND_MS), Number(process.env.SLOW_TURN_MS)]
const owedMsMax = 100
/** A real append of this many bytes takes about a millisecond. */
const bytesPerMs = 50_000
const never = new Int32Array(new SharedArrayBuffer(4))
// The first message of a BroadcastChannel would make every thread load undici, just before the first moves.
if (isMainThread) setEnvironmentData('slow-appends', new SharedArrayBuffer(4))
const isSlow = new Int32Array(getEnvironmentData('slow-appends'))
let owedMs = 0

function serve () {
  const start = performance.now()
  Atomics.wait(never, 0, 0, turnMs)
  owedMs = Math.max(0, owedMs - (performance.now() - start))
  if (owedMs > 0) setImmediate(serve)
}

/** Returns the size that the append counts as. */
function slow (bytes) {
  if (Atomics.load(isSlow, 0) === 0 || bytes === 0) return bytes
  if (owedMs === 0) setImmediate(serve)
  owedMs = Math.min(owedMs + appendMs, owedMsMax)
  return bytes + appendMs * bytesPerMs
}

if (isMainThread) process.on('SIGUSR2', () => Atomics.xor(isSlow, 0, 1))
else {
  patchClass('IdleCores', ({ prototype }) => (prototype.measure = () => 4))
  if (process.env.HAS_BACKOFF === 'false') {
    const none = { calmMs: 0, raisedAt: 0, packedAt: -Infinity }
    patchClass('LoadBoard', ({ prototype }) => Object.defineProperty(prototype, 'backoff', { get: () => none }))
  }
  patchClass('Traffic', ({ prototype }) => {
    const { count, countReplicated } = prototype
    prototype.count = function (thread, now, bytes = 0) {
      return count.call(this, thread, now, slow(bytes))
    }
    prototype.countReplicated = function (bytes) {
      countReplicated.call(this, slow(bytes))
    }
  })
}
