'use strict'
// tap follows every promise with an async hook, to name the subtest in which an uncaught error began. That makes each
// `await` cost 3 µs, and many tests twice their time. Without the hook such an error still fails its file, and
// `npx node FILE` names the subtest.
const hooks = require('node:async_hooks')

const { createHook } = hooks
hooks.createHook = callbacks => createHook(new Error().stack.includes('async-hook-domain') ? {} : callbacks)
