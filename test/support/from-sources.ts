/**
 * Makes a process that was started from the build run the sources instead, on all its threads. A preload imports this
 * module if it patches modules of `src`, which the bundles do not load.
 */
import { registerHooks } from 'node:module'

delete process.env.CURRENT_RINGMQ_BUILD
registerHooks({
  resolve: (specifier, context, nextResolve) =>
    nextResolve(specifier.replace(/\/dist\/cli\/main\.js$/, '/src/cli/main.ts'), context)
})
