/**
 * Gives the command its V8 flags. Its first line cannot pass them, because BusyBox's `env` takes only one word there.
 */
import { hasPreloads } from '../base/node-flags.ts'

/** With that compiler on a helper thread, a process can hang when it exits: nodejs/node issue 54918. */
const safeExit = '--no-concurrent-sparkplug'

/**
 * The first flag gives V8 one helper thread less than there are cores, instead of four, which saves memory and CPU on a
 * small machine. It takes effect only when a process starts.
 */
export const brokerV8Flags = ['--v8-pool-size=0', safeExit]

/** For a broker, this replaces the process with one that has the flags and the same process id, where that is safe. */
export function applyV8Flags (isBroker: boolean): void {
  const { argv, argv0, env, execArgv, execPath, versions } = process
  if (execArgv.includes(safeExit) || 'bun' in versions || 'deno' in versions) return
  if (isBroker && canRestart()) {
    try {
      process.execve?.(execPath, [argv0, ...brokerV8Flags, ...argv.slice(1)], env)
    } catch {
      // Windows, an emulator or Node's permission model refuses. The broker also works without the first flag.
    }
  }
  process.getBuiltinModule('node:v8').setFlagsFromString(safeExit)
}

function canRestart (): boolean {
  // A caller that passes flags to Node.js has made its own choice, and a preload in NODE_OPTIONS must not run twice.
  return process.execArgv.length === 0 && !hasPreloads() &&
    // This leaves out node.exe, and programs that load or contain Node.js.
    /\/node[\w-]*$/.test(process.execPath) &&
    // A restart closes inherited descriptors, such as the channel of `fork` or the pipe of `--config <(…)`.
    process.channel === undefined && !process.argv.some(word => /\/fd\/\d+$/.test(word))
}
