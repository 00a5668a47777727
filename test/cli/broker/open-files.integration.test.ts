/** A broker at its limit of open files rejects new connections and keeps serving the existing ones. */
import { EventEmitter, once } from 'node:events'
import { readdirSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t from 'tap'
import { RawClient } from '../../support/raw-client.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { freePort } from '../../support/ports.ts'
import { securityFolder } from '../../security/kit.ts'
import { until } from '../../support/until.ts'
import { startRingmq } from '../kit.ts'

t.test(
  'more clients than descriptors',
  { skip: process.platform !== 'linux' && 'the limit is read from /proc' },
  async t => {
    const args = ['broker', '--bind-port', '0', '--threads', '1', '--data-dir', join(t.testdir(), 'data')]
    const broker = startRingmq(args, { descriptors: 200 })
    const address = /ready on (\S+)/.exec(await broker.until(/consume demo.*\n/))![1]!
    const port = Number(address.split(':')[1])
    const health = async (): Promise<unknown> => await (await fetch(`http://${address}/health`)).json()
    const early = await RawClient.connect(address)
    await createTopic(early, 'early')

    const rejections = new EventEmitter()
    const idle = Array.from(
      { length: 400 },
      () => connect(port, '127.0.0.1').on('error', () => {}).on('close', () => rejections.emit('one'))
    )
    for (let rejected = 0; rejected < 200; rejected++) await once(rejections, 'one')
    t.match(await health(), { status: 'ok' }, 'monitoring gets its answer')
    t.match(
      await append(early, 'early', 0, batchOf(['served'])),
      { errorCode: 0 },
      'who is connected is served, with a sync'
    )
    const late = await RawClient.connect(address)
    await t.rejects(createTopic(late, 'late'), /closed/, 'a new client is refused')
    await t.rejects(
      createTopic(early, 'more'),
      /error 37 nearly all of the 200 files and connections/,
      'and so is a new topic'
    )

    for (const socket of idle) socket.destroy()
    const comeIn = async (): Promise<boolean> => {
      const client = await RawClient.connect(address)
      const created = await createTopic(client, 'more').then(() => true, () => false)
      client.close()
      return created
    }
    while (!await comeIn());
    t.pass('once they are gone there is room again')
    early.close()
    t.equal(await broker.end('SIGTERM'), 0)
    t.match(broker.stderr(), /only 200 files and connections.*LimitNOFILE/, 'the start warns')
    t.equal(broker.stderr().match(/connections rejected/g)?.length, 1, 'one line for many clients')
  }
)

t.test(
  'strangers leave the reserved descriptors of a secured broker free',
  { skip: process.platform !== 'linux' && 'the limit is read from /proc' },
  async t => {
    const { paths } = await securityFolder(t)
    const linkPort = await freePort()
    const link = `127.0.0.1:${linkPort}`
    const broker = startRingmq([
      ...['broker', '--bind-port', '0', '--threads', '1', '--data-dir', join(t.testdir(), 'data')],
      ...['--security', 'on', '--security-dir', paths.brokerDir, '--raft-addr', link, '--discovery-endpoints', link]
    ], { descriptors: 400 })
    t.teardown(async () => await broker.end('SIGTERM'))
    const port = Number(/ready on \S+:(\d+)/.exec(await broker.until(/ready on .*\n/))![1])
    const openFiles = (): number => readdirSync(`/proc/${broker.child.pid}/fd`).length
    const idleFiles = openFiles()
    // The first two wait for a handshake, and the third, which begins like a health probe, for a login.
    for (const [to, first] of [[linkPort, ''], [port, ''], [port, 'G']] as const) {
      const flood: Socket[] = []
      let most = 0
      while (flood.length < 700) {
        const socket = connect(to, '127.0.0.1').on('error', () => {}).resume()
        flood.push(socket)
        await new Promise(resolve => socket.write(first, resolve))
        await setTimeout(1)
        most = Math.max(most, openFiles())
      }
      t.ok(most < 400, `${most} descriptors are in use`)
      for (const socket of flood) socket.destroy()
      await until(() => openFiles() < idleFiles + 20)
    }
  }
)
