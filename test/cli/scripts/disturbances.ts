/** Starts a waiting command behind a proxy of its own, lets it do one step, and then disturbs it. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Test } from 'tap'
import { jobWait } from '../../../src/protocol/apis/jobs.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'
import type { Waiting } from './lasting-commands.ts'

export const signalCodes = { SIGINT: 130, SIGTERM: 143 } as const

/** A broker that all clients reach through a proxy. */
export async function openStage (t: Test) {
  const cwd = await temporaryFolder(t)
  const proxy = await OutageProxy.open(t)
  const broker = await openBroker(t, {
    nodeId: 'b0',
    threads: 1,
    advertisedAddr: '127.0.0.1',
    advertisedPort: proxy.port
  })
  proxy.targetPort = Number(broker.address.split(':').at(-1))
  const env = { HOME: cwd, XDG_CONFIG_HOME: cwd, RINGMQ_BROKER: proxy.address }
  const run = async (line: string) => (await runHere(t, [...line.split(' '), '--broker', proxy.address])).stdout
  return { cwd, env, proxy, run, count: 0 }
}
export type Stage = Awaited<ReturnType<typeof openStage>>

/** Returns the command once it has done a first step. */
async function begin (t: Test, stage: Stage, command: Waiting, timeout: string) {
  const { cwd, env, proxy, run } = stage
  const { line, fedBy } = command
  const name = `n${stage.count++}`
  t.teardown(() => proxy.recover())
  await run(`topic create ${name} --set ringmq.delay=true`)
  const id = fedBy === 'its job' ? (await run(`jobs put ${name} a --keep 1h`)).trim() : ''
  const path = join(cwd, `${name}.pipe`)
  if (line.endsWith(' pipe')) execFileSync('mkfifo', [path])
  const words = line.replaceAll('NAME', name).replace('ID', id).replace(/pipe$/, path).split(' ')
  let hasPolled = false
  proxy.onRequest = bytes => {
    hasPolled ||= bytes.length > 6 && bytes.readInt16BE(4) === jobWait.key
  }
  const { child, stderr } = startRingmq([...words, '--timeout', timeout], { cwd, env })
  t.teardown(() => child.kill('SIGKILL'))
  const ended = once(child, 'close').then(([code]) => code as number | null)
  const input = line.endsWith(' pipe') ? (await open(path, 'w')).createWriteStream() : child.stdin!
  t.teardown(() => input.on('error', () => {}).destroy())
  let stdout = ''
  child.stdout!.on('data', chunk => (stdout += chunk))

  const stored = async (): Promise<string> =>
    await run(line.startsWith('jobs') ? `jobs peek ${name} --json` : `consume ${name}`)
  const give = async (text: string): Promise<unknown> => {
    if (fedBy === 'stdin') return input.write(`${text}\n`)
    if (fedBy === 'message' || fedBy === 'job') {
      return await run(`${fedBy === 'job' ? 'jobs put' : 'produce'} ${name} ${text}`)
    }
    return fedBy === 'its job' && await run(`jobs reserve ${name} --result ${text}`)
  }
  const step = async (text: string): Promise<void> => {
    const printed = stdout.length
    await give(text)
    await until(async () => {
      const isDone = fedBy === 'time'
        ? stdout.includes('created', printed)
        : (fedBy === 'stdin' ? await stored() : stdout).includes(text)
      if (!isDone && child.exitCode !== null && child.stdout!.closed) throw new Error(`it has ended: ${stderr()}`)
      return isDone
    })
  }
  await (fedBy === 'its job' ? until(() => hasPolled) : step('first'))
  return { ...stage, ...command, name, child, stderr, ended, input, give, step, stored }
}

type Begun = Awaited<ReturnType<typeof begin>>
interface Disturbance {
  /** The value of --timeout, if the disturbance must outlast it. */
  readonly timeout?: string
  /** Whether it applies only to commands that store their input. */
  readonly needsInput?: true
  run(t: Test, begun: Begun): Promise<unknown>
}

const signal = (name: keyof typeof signalCodes, times = 1): Disturbance => ({
  async run (t, { child, ended, stopsWithZero, fedBy, stderr, line, name: group, run }) {
    for (let i = 0; i < times; i++) child.kill(name)
    const code = await ended
    // A signal that arrives after the command has ended its work ends the process by itself.
    if (times === 1 || code !== null) t.equal(code, stopsWithZero ? 0 : signalCodes[name])
    if (fedBy === 'stdin') t.match(stderr(), /stopped; 1 (message|job) is stored/)
    if (line.includes('--group')) t.match(await run(`group describe ${group}`), /Empty/)
  }
})

export const disturbances: Readonly<Record<string, Disturbance>> = {
  SIGINT: signal('SIGINT'),
  'SIGINT twice, as under npm': signal('SIGINT', 2),
  SIGTERM: signal('SIGTERM'),
  'SIGHUP without a terminal, and then SIGTERM': {
    async run (t, begun) {
      begun.child.kill('SIGHUP')
      await signal('SIGTERM').run(t, begun)
    }
  },
  'signals while the broker is silent': {
    async run (t, { proxy, child, ended, input, stopsWithZero }) {
      proxy.goSilent()
      input.write('second\n')
      while (await Promise.race([ended, sleep(700, 'runs')]) === 'runs') child.kill('SIGINT')
      t.ok([130, ...stopsWithZero ? [0] : []].includes((await ended)!))
    }
  },
  'the end of stdin': {
    async run (t, { input, fedBy, ended, step, stored }) {
      if (fedBy !== 'stdin') {
        input.end()
        return await t.resolves(step('second'))
      }
      input.end('without a line break')
      t.equal(await ended, 0)
      await t.resolves(until(async () => (await stored()).includes('without a line break')))
    }
  },
  'a closed stdout': {
    async run (t, { child, fedBy, ended, give, step, input, line, name, run, cwd }) {
      await once(child.stdout!.destroy(), 'close')
      if (fedBy === 'stdin') {
        for (const text of ['second', 'third']) await step(text)
        input.end()
      } else if (fedBy === 'time') {
        const count = async (): Promise<number> =>
          JSON.parse((await runHere(t, ['backup', 'list', '--store', join(cwd, name), '--json'])).stdout).length
        const before = await count()
        await until(async () => await count() > before + 1)
        child.kill('SIGTERM')
      } else await give('second')
      t.equal(await ended, 0)
      if (fedBy === 'job') t.match(await run(`jobs peek ${name} --state ready`), /second/)
      if (line.includes('--group')) t.equal(await run(`consume ${name} --group ${name}`), 'second\n')
    }
  },
  ...Object.fromEntries((['drop', 'reset'] as const).map(how => [
    `a router that forgets: ${how}`,
    {
      timeout: '6s',
      async run (t, { proxy, step, fedBy, stored }) {
        proxy.forget(how)
        await t.resolves(step('second'))
        if (fedBy !== 'its job') await step('third')
        if (fedBy === 'stdin') t.equal((await stored()).split('second').length, 2, 'the line is stored once')
      }
    } satisfies Disturbance
  ])),
  'a short outage': {
    async run (t, { proxy, step, fedBy, input }) {
      const { accepted } = proxy
      proxy.goAway()
      if (fedBy === 'stdin') input.write('meanwhile\n')
      await until(() => proxy.accepted > accepted)
      proxy.recover()
      await t.resolves(step('second'))
    }
  },
  'a long outage': {
    timeout: '3s',
    async run (t, { proxy, step, input, givesUp, ended, stderr }) {
      proxy.goAway()
      input.write('second\n')
      if (givesUp) {
        t.ok([5, 6].includes((await ended)!))
        return t.match(stderr(), proxy.address)
      }
      await sleep(2 * 3000)
      proxy.recover()
      await t.resolves(step('second'))
    }
  },
  'a long outage that begins during a request': {
    timeout: '3s',
    needsInput: true,
    async run (t, { proxy, input, ended, stderr }) {
      proxy.onRequest = bytes => {
        if (bytes.includes('second')) proxy.goAway()
      }
      input.write('second\n')
      t.ok([5, 6].includes((await ended)!))
      t.match(stderr(), proxy.address)
      t.match(stderr(), /perhaps up to \d more/)
    }
  }
}

export async function disturb (t: Test, stage: Stage, command: Waiting, name: string): Promise<void> {
  const { run, timeout = '1m', needsInput } = disturbances[name]!
  if (needsInput && command.fedBy !== 'stdin') return
  await t.test(
    `${command.line}: ${name}`,
    { timeout: 150_000 },
    async t => await run(t, await begin(t, stage, command, timeout))
  )
}
