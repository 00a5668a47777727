/** The addresses that new connections get while DNS is down or slow. */
import dns from 'node:dns'
import t, { type Test } from 'tap'
import { BrokerList } from '../../../src/client/cluster/broker-list.ts'
import { Cluster } from '../../../src/client/cluster/cluster.ts'
import { rememberingLookup } from '../../../src/client/cluster/host-names.ts'
import { leaderResponse, serveApis } from '../kit.ts'

type Callback = (error: unknown, address?: unknown, family?: number) => void

function open (t: Test, waitMs: number) {
  const asked: Callback[] = []
  t.intercept(dns, 'lookup', { value: (_: string, __: object, callback: Callback) => asked.push(callback) })
  const lookup = rememberingLookup(waitMs)
  const find = () => new Promise(resolve => lookup('broker', {}, (error, address) => resolve(error?.code ?? address)))
  const answered = async (...answer: Parameters<Callback>): Promise<unknown> => {
    const found = find()
    asked.shift()!(...answer)
    return await found
  }
  return { asked, find, answered }
}

t.test('a failed lookup gives the last address, unless the name is gone', async t => {
  const { answered } = open(t, 600_000)
  t.equal(await answered(null, '127.0.0.1'), '127.0.0.1')
  t.equal(await answered(null, '127.0.0.2'), '127.0.0.2')
  t.equal(await answered({ code: 'EAI_AGAIN' }), '127.0.0.2')
  t.equal(await answered({ code: 'ENOTFOUND' }), 'ENOTFOUND')
  t.equal(await answered({ code: 'EAI_AGAIN' }), 'EAI_AGAIN')
})

t.test('connections share a slow lookup, and its answer serves later ones', async t => {
  const { asked, find, answered } = open(t, 0)
  await answered(null, '127.0.0.1')
  t.same([await find(), await find()], ['127.0.0.1', '127.0.0.1'])
  t.equal(asked.length, 1)
  await answered(null, '127.0.0.2')
  t.equal(await find(), '127.0.0.2')
})

t.test('a client opens further connections while DNS is down', async t => {
  const { lookup } = dns
  const host = 'broker.invalid'
  const { port }: { port: number } = await serveApis(t, api => leaderResponse(api, { host, port }, () => 0)!)
  let lookups = 0
  t.intercept(dns, 'lookup', {
    value: (_: string, options: object, callback: Callback) =>
      lookups++ === 0 ? lookup('127.0.0.1', options, callback) : callback({ code: 'EAI_AGAIN' })
  })
  const cluster = new Cluster({ brokers: [{ host, port }], timeoutMs: 600_000 })
  t.teardown(() => cluster.close())
  await cluster.brokers()
  t.equal((await cluster.lane('groups').openTo(1)).isOpen, true)
})

t.test('Deno keeps its own lookup, on which its permissions for host names depend', async t => {
  t.intercept(process, 'versions', { value: { ...process.versions, deno: '2.9.10' } })
  t.equal(new BrokerList([]).lookup, undefined)
})
