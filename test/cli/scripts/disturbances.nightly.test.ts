/** Every long-running command under every disturbance. */
import { once } from 'node:events'
import { globSync } from 'node:fs'
import t from 'tap'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { runHere } from '../in-process.ts'
import { startRingmq } from '../kit.ts'
import { disturb, disturbances, openStage, signalCodes } from './disturbances.ts'
import { waitingCommands, workingCommands } from './lasting-commands.ts'

const timeout = 3_600_000

await t.test('waiting commands', { timeout }, async t => {
  const stage = await openStage(t)
  for (const command of waitingCommands) {
    for (const name of Object.keys(disturbances)) await disturb(t, stage, command, name)
  }
})

await t.test('working commands', { timeout }, async t => {
  const { cwd, env: own, proxy } = await openStage(t)
  const env = {
    ...own,
    AWS_ENDPOINT_URL: `http://${proxy.address}`,
    AWS_ACCESS_KEY_ID: 'a',
    AWS_SECRET_ACCESS_KEY: 'b'
  }
  const start = (line: string, flags: readonly string[] = []) => {
    const words = line.replace('BUCKET', 's3://held').replace('ADDRESS', proxy.address).replace('PORT', `${proxy.port}`)
    const running = startRingmq([...words.split(' '), ...flags], { cwd, env })
    t.teardown(() => running.child.kill('SIGKILL'))
    return { ...running, ended: once(running.child, 'close') as Promise<[number | null, string | null]> }
  }
  for (const line of workingCommands) {
    await t.test(line, { timeout }, async t => {
      const input = /flow/.test(line) ? '{"tube": "held"}' : 'secret'
      for (const [signal, signalCode] of Object.entries(signalCodes)) {
        proxy.goSilent()
        const { accepted } = proxy
        const { child, ended } = start(line)
        child.stdin!.end(input)
        await until(() => proxy.accepted > accepted)
        child.kill(signal as NodeJS.Signals)
        const [code, endedBy] = await ended
        t.ok(code === signalCode || endedBy === signal, signal, { code, endedBy })
      }
      proxy.goAway()
      const { child, ended, stderr } = start(line, line.includes('BUCKET') ? [] : ['--timeout', '1s'])
      child.stdout!.destroy()
      child.stdin!.end(input)
      t.not((await ended)[0], 0, 'an outage')
      t.match(stderr(), /^ringmq: [^\n]*\n$/)
    })
  }
})

await t.test('a broker outlives its pipes and stops cleanly, and log inspect needs no reader', { timeout }, async t => {
  const cwd = t.testdir()
  for (const signal of Object.keys(signalCodes) as NodeJS.Signals[]) {
    const port = await freePort()
    const broker = startRingmq(`broker --data-dir data --threads 1 --bind-port ${port} --jobs-port 0`.split(' '), {
      cwd
    })
    t.teardown(() => broker.child.kill('SIGKILL'))
    await broker.until(new RegExp(`:${port}`))
    for (const pipe of broker.child.stdio) pipe!.destroy()
    t.match(await runHere(t, ['produce', signal, 'a', '--broker', `127.0.0.1:${port}`]), { code: 0 })
    broker.child.kill(signal)
    t.equal(await broker.end(signal), 0, `${signal} twice`)
  }
  const [segment] = globSync('data/**/*.log', { cwd })
  const { child } = startRingmq(['log', 'inspect', segment!, '--records'], { cwd })
  child.stdout!.destroy()
  t.strictSame(await once(child, 'close'), [0, null])
})
