/** The etcd client against misbehaving endpoints. etcd-server.integration.test.ts covers a real etcd. */
import http from 'node:http'
import type { AddressInfo } from 'node:net'
import t, { type Test } from 'tap'
import { EtcdClient, EtcdError } from '../../../src/net/discovery/etcd-client.ts'
import { freePort } from '../../support/ports.ts'

async function listen (t: Test, server: http.Server): Promise<string> {
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => {
    server.close()
    server.closeAllConnections()
  })
  return `127.0.0.1:${(server.address() as AddressInfo).port}`
}

t.test('a timeout beyond the range of timers does not end a call', async t => {
  const slow = await listen(t, http.createServer((_request, response) => setTimeout(() => response.end('{}'), 10)))
  for (const days of [30, 365]) t.equal((await new EtcdClient([slow], days * 86_400_000).list('/k/')).size, 0)
})

t.test("an endpoint's name is looked up by the broker's resolver, and stays in the request", async t => {
  const hosts: unknown[] = []
  const server = http.createServer((_request, response) => response.end('{}'))
  server.on('request', ({ headers }) => hosts.push(headers.host))
  const endpoint = (await listen(t, server)).replace('127.0.0.1', 'etcd.mq.test')
  await new EtcdClient([endpoint], 60_000, {}, async () => ['127.0.0.1']).list('/k/')
  t.same(hosts, [endpoint])
})

t.test('endpoints that are dead, silent or no etcd are passed over, and named when there is no other', async t => {
  const dead = `127.0.0.1:${await freePort()}`
  const hung = await listen(t, http.createServer(() => {}))
  const stranger = await listen(t, http.createServer((_request, response) => response.writeHead(418).end('tea')))
  // Node hands such a connection over, and says nothing more about the request.
  const upgrading = await listen(
    t,
    http.createServer(({ socket }) =>
      socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: h2c\r\n\r\n')
    )
  )
  const good = await listen(t, http.createServer((_request, response) => response.end('{}')))
  const bad = [dead, hung, stranger, upgrading]
  t.equal((await new EtcdClient([...bad, good], 300).list('/k/')).size, 0)
  const none = new EtcdClient(bad, 300)
  await t.rejects(none.list('/k/'), {
    name: 'EtcdError',
    message:
      `${dead}: connection refused; ${hung}: no response within 300 ms; ${stranger}: not etcd 3.4 or newer: HTTP 418; ${upgrading}: not etcd 3.4 or newer: HTTP 101`
  } as EtcdError)
  const closing = none.list('/k/').catch((error: Error) => error)
  none.close()
  t.ok(await closing instanceof Error, 'a close ends what is under way')
})

/**
 * As etcd sends them: of a lease that is gone, and of a cluster without a leader, from an ordinary call and inside of a
 * stream.
 */
const errorForms = {
  'etcd 3.4 and 3.5': {
    gone:
      '{"error":"etcdserver: requested lease not found","code":5,"message":"etcdserver: requested lease not found"}',
    leaderless: '{"error":"etcdserver: no leader","code":14,"message":"etcdserver: no leader"}',
    stream:
      '{"error":{"grpc_code":14,"http_code":503,"message":"etcdserver: no leader","http_status":"Service Unavailable"}}'
  },
  'etcd 3.6': {
    gone: '{"code":5,"message":"etcdserver: requested lease not found"}',
    leaderless: '{"code":14,"message":"etcdserver: no leader"}',
    stream: '{"error":{"code":14,"message":"etcdserver: no leader"}}'
  }
}

for (const [version, { gone, leaderless, stream }] of Object.entries(errorForms)) {
  t.test(`errors of ${version} keep their code and their reason`, async t => {
    let reply = { status: 404, body: gone }
    const endpoint = await listen(
      t,
      http.createServer((_request, response) => response.writeHead(reply.status).end(reply.body))
    )
    const etcd = new EtcdClient([endpoint], 5000)
    t.equal(await etcd.put('/k', 'v', '7'), false, 'there is no such lease')
    await etcd.revoke('7')
    await t.rejects(etcd.list('/k/'), { code: 5, message: 'etcdserver: requested lease not found' })
    reply = { status: 503, body: leaderless }
    await t.rejects(etcd.list('/k/'), { message: `${endpoint}: etcdserver: no leader` })
    for (const status of [200, 503]) {
      reply = { status, body: stream }
      await t.rejects(etcd.keepAlive('7'), { message: `${endpoint}: etcdserver: no leader` })
    }
  })
}
