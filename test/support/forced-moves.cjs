'use strict'
// Preloaded into a broker; forced-moves.ts describes it.
const { writeSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { isMainThread } = require('node:worker_threads')
const { patchClass } = require('./patch-class.cjs')

const { topic, atOnce, pauseMs, count } = JSON.parse(process.env.FORCED_MOVES)
const names = new Set()

async function moveSome (supervisor) {
  const move = async name => {
    writeSync(1, 'a forced move begins\n')
    const [start, to] = [performance.now(), (supervisor.threadOf(name) + 1) % supervisor.threads]
    await supervisor.move(name, to)
    if (supervisor.threadOf(name) !== to) throw new Error(`${name} has not moved`)
    writeSync(1, `a forced move took ${Math.ceil(performance.now() - start)} ms\n`)
  }
  // Each broker has another order, as with a balancer.
  const all = [...names]
  const left = Array.from({ length: count }, () => all.splice(Math.floor(Math.random() * all.length), 1)[0])
  for (; left.length > 0; await sleep(pauseMs)) await Promise.all(left.splice(0, atOnce).map(move))
}

if (isMainThread) {
  patchClass('Supervisor', ({ prototype }) => {
    const { place } = prototype
    prototype.place = function (name, spec, ...rest) {
      if (process.listenerCount('SIGUSR2') === 0) process.on('SIGUSR2', () => moveSome(this))
      if (spec.topic === topic) names.add(name)
      return place.call(this, name, spec, ...rest)
    }
  })
}
