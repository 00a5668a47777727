'use strict'
// tap follows every promise with an async hook, to name the subtest in which an uncaught error began. That makes each
// `await` cost 3 µs, and many tests twice their time. Without the hook such an error still fails its file, and
// `npx node FILE` names the subtest.
const hooks = require('node:async_hooks')

const { createHook } = hooks
hooks.createHook = callbacks => createHook(new Error().stack.includes('async-hook-domain') ? {} : callbacks)

// The runner has its own limits, and tap's would end a file after 30 s.
process.env.TAP_TIMEOUT ??= '0'

// Worker threads and forked processes inherit this preload, but run no tests.
const runsTests = require('node:worker_threads').isMainThread && process.channel === undefined
if (runsTests) require('./strict-matchers.mjs')

const hasRunner = runsTests && process.env.TEST_RUNNER_PID === String(process.ppid)
if (hasRunner && process.env.TEST_BUNDLE) require('./bundle/load.cjs').importFromBundle(process.env.TEST_BUNDLE)

// An uncaught error goes only to stderr, which all files share. A comment passes it to the runner for its summary.
if (hasRunner) {
  let uncaught
  process.on('uncaughtExceptionMonitor', error => {
    uncaught = require('node:util').inspect(error).slice(0, 4000)
  })
  process.on('exit', code => {
    if (code !== 0 && uncaught !== undefined) process.stdout.write(`# uncaught ${JSON.stringify(uncaught)}\n`)
  })
}

// A broker that dies cannot say so itself. See src/base/crash-log.ts.
const crashLog = process.env.CRASH_LOG_FOR_RINGMQ_TESTS
if (runsTests && crashLog !== undefined) {
  require('node:diagnostics_channel').subscribe(
    'child_process',
    ({ process: child }) =>
      child.once('exit', (code, signal) => {
        if (code === 0 || child.killed || !child.spawnargs.includes('broker')) return
        require('node:fs').appendFileSync(crashLog, `a broker's process ended with ${signal ?? code}\n`)
      })
  )
}

// A broker kills its console's process, which then reports no coverage. That process also exits if its channel closes.
if (process.env.NODE_V8_COVERAGE) {
  const { prototype } = require('node:child_process').ChildProcess
  const { kill } = prototype
  prototype.kill = function (signal) {
    const isConsole = this.connected && /console[\\/]main\.\w+$/.test(this.spawnargs.at(-1))
    return isConsole ? this.disconnect() : kill.call(this, signal)
  }
}
