/** Runs a local `ringmq broker` for one measurement. Its parent process, keeper.ts, cleans up after it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { entryUrl } from '../../../base/package-files.ts'
import { processFlags } from '../../../base/node-flags.ts'
import { brokerV8Flags } from '../../v8-flags.ts'
import type { HostPort } from '../../../base/address.ts'
import { cryptoRandom, uuidHex } from '../../../base/prng.ts'
import { CliError, exitCode } from '../../failure.ts'
import { plural } from '../../terminal/table.ts'
import type { Plan } from './plan.ts'

const host = '127.0.0.1'
const startMsMax = 120_000
const keptOutputMax = 8192
/** After an error, how long to wait for news that the broker has exited, since its connections fail first. */
const endNoticeMs = 1000

export async function withOwnBroker<T> (
  threads: number,
  plan: Plan,
  signal: AbortSignal,
  use: (address: HostPort) => Promise<T>
): Promise<T> {
  const name = `the broker with ${plural(threads, 'thread')}`
  const folder = join(plan.dir, `ringmq-bench-${uuidHex(cryptoRandom).slice(0, 12)}`)
  const entry = fileURLToPath(entryUrl('cli/bench/scaling/keeper'))
  const keeper = spawn(process.execPath, [entry, folder, ...brokerArguments(threads, folder, plan)], {
    // The cleanup process (keeper.ts) gets its own process group, to survive if this command's group is killed.
    detached: true,
    windowsHide: true,
    env: Object.fromEntries(Object.entries(processFlags().env).filter(([name]) => !/^RINGMQ_/i.test(name)))
  })
  const ready = Promise.withResolvers<number>()
  let output = ''
  for (const stream of [keeper.stdout, keeper.stderr]) {
    stream.setEncoding('utf8').on('data', (text: string) => {
      const port = /is ready on \S+:(\d+)\n/.exec(output += text)?.[1]
      if (port !== undefined) ready.resolve(Number(port))
      output = output.slice(-keptOutputMax)
    })
  }
  keeper.on('exit', code => {
    if (code !== 0) killGroup(keeper.pid!)
  })
  // The broker inherits the output pipes of its parent (`keeper`), so 'close' fires only when both have exited.
  const closed = once(keeper, 'close')
  const failed = closed.then(() => {
    const reason = output.match(/(?<=^ringmq: ).*|^(\{|\w*Error|FATAL).*/gm)?.at(-1)
    throw new CliError(`${name} ended unexpectedly${reason === undefined ? '' : `: ${reason}`}`)
  })
  const late = setTimeout(startMsMax, undefined, { signal: AbortSignal.any([signal]), ref: false }).then(() => {
    throw new CliError(`${name} did not start within ${startMsMax / 1000} s`, exitCode.timedOut)
  })
  try {
    return await use({ host, port: await Promise.race([ready.promise, failed, late]) })
  } catch (error) {
    if (!signal.aborted) await Promise.race([failed, setTimeout(endNoticeMs, undefined, { ref: false })])
    throw error
  } finally {
    keeper.stdin.destroy()
    await closed
    // The broker's parent process (the keeper) normally removes the folder, but cannot if it was killed itself.
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 })
  }
}

function brokerArguments (threads: number, folder: string, { flush, threadAddresses }: Plan): string[] {
  const main = fileURLToPath(entryUrl('cli/main'))
  const settings = {
    threads,
    // The partitions must use all threads from the first second on.
    'thread-placement': 'spread',
    'thread-addresses': threadAddresses,
    'data-dir': folder,
    'log-flush': flush,
    'bind-addr': host,
    'bind-port': 0,
    'jobs-port': 0,
    'http-console': 'off',
    'logging-level': 'error'
  }
  return [...brokerV8Flags, main, 'broker', ...Object.entries(settings).map(([name, value]) => `--${name}=${value}`)]
}

function killGroup (leader: number): void {
  try {
    process.kill(-leader, 'SIGKILL')
  } catch {
    // The process group is gone, so the broker has already exited.
  }
}
