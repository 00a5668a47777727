/** A broker at its limit of open files rejects new connections and keeps serving the existing ones. */
import { EventEmitter, once } from 'node:events'
import { connect } from 'node:net'
import { join } from 'node:path'
import t from 'tap'
import { RawClient } from '../../broker/raw-client.ts'
import { append, batchOf, createTopic } from '../../broker/requests.ts'
import { startRingmq } from '../kit.ts'

t.setTimeout(600_000)

t.test(
  'more clients than descriptors',
  { skip: process.platform !== 'linux' && 'the limit is read from /proc' },
  async t => {
    const args = ['broker', '--bind-port', '0', '--threads', '1', '--data-dir', join(t.testdir(), 'data')]
    const broker = startRingmq(args, { descriptors: 200 })
    const address = /ready on (\S+)/.exec(await broker.until(/consume --topic demo.*\n/))![1]!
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
