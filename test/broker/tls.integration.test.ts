/** TLS in whole brokers: their client ports, the reloading of their files, and their links. */
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { get } from 'node:https'
import net from 'node:net'
import { text } from 'node:stream/consumers'
import type { TLSSocket } from 'node:tls'
import t from 'tap'
import { Cluster } from '../../src/client/cluster/cluster.ts'
import { GroupAdmin } from '../../src/client/admin/group-admin.ts'
import type { Broker } from '../../src/index.ts'
import { PeerCalls } from '../../src/net/peers/peer-calls.ts'
import { apis } from '../../src/protocol/apis.ts'
import { nodeScheduler } from '../../src/runtime/actors/scheduler.ts'
import { transportOf } from '../net/peers/transport-kit.ts'
import { fromDocumentationHost } from '../net/proxy-headers.ts'
import { openSecuredBroker, openSecuredCluster, securityFolder } from '../security/kit.ts'
import { logIn } from '../security/raw-login.ts'
import { until } from '../support/until.ts'
import { temporaryFolder } from './kit.ts'
import { RawClient } from '../support/raw-client.ts'
import { append, batchOf, createTopic, readAll } from './requests.ts'

t.test('a broker that requires TLS and has no logins', async t => {
  const folder = await securityFolder(t)
  const { ca } = folder
  const broker = await openSecuredBroker(t, folder, {
    securityMode: 'off',
    dataDir: await temporaryFolder(t),
    threads: 2,
    threadAddresses: true,
    listeners: [{ name: 'default', tls: 'required' }, { name: 'proxied', bind: '127.0.0.1:0', proxies: '127.0.0.1' }]
  })
  const client = await RawClient.connectTls(broker.address, { ca })
  t.teardown(() => client.close())

  await t.test('pipelined batches of many sizes are stored and fetched', async t => {
    await createTopic(client, 'orders')
    const values = Array.from({ length: 40 }, (_, index) => `${index}`.padEnd(index ** 3 * 15, 'x'))
    await Promise.all(values.map(async value => await append(client, 'orders', 0, batchOf([value]))))
    t.ok((await readAll(client, 'orders')).map(({ value }) => value).join() === values.join())
  })

  await t.test('plaintext gets only the health page', async t => {
    const status = async (path: string): Promise<number> => (await fetch(`http://${broker.address}${path}`)).status
    t.same([await status('/health'), await status('/metrics'), await status('/cluster/status')], [200, 403, 403])
    await t.rejects((await RawClient.connect(broker.address)).call(apis.apiVersions, 0, {}), /closed/)
  })

  await t.test('TLS follows a PROXY header', async t => {
    const { address, port } = broker.listeners[1]!
    const socket = net.connect(port, '127.0.0.1')
    socket.write(fromDocumentationHost)
    await once(socket, 'connect')
    const proxied = await RawClient.connectTls(address, { ca, socket })
    t.equal((await proxied.call(apis.apiVersions, 0, {})).errorCode, 0)
    proxied.close()
  })

  await t.test('a new certificate reaches every thread, and open connections go on', async t => {
    const renewed = await folder.serverCertificate()
    folder.replaceBrokerCertificate(renewed)
    t.equal(broker.threadPorts.length, 2)
    for (const port of broker.threadPorts) {
      await until(async () => {
        const probe = await RawClient.connectTls(`127.0.0.1:${port}`, { ca })
        const { serialNumber } = (probe.socket as TLSSocket).getPeerX509Certificate()!
        probe.close()
        return serialNumber === new X509Certificate(renewed.cert).serialNumber
      })
    }
    t.equal((await client.call(apis.apiVersions, 0, {})).errorCode, 0)
  })
})

t.test('a cluster with security on', async t => {
  const folder = await securityFolder(t)
  const brokers = await openSecuredCluster(t, folder)
  const all = [...brokers.running.values()]

  await t.test('tells nothing to a broker without its secret', async t => {
    for (const mode of ['off', 'migrate', 'on'] as const) {
      const calls = new PeerCalls({ ...transportOf(mode), scheduler: nodeScheduler })
      await t.rejects(
        calls.discover({ host: '127.0.0.1', port: brokers.raftPorts[0]! }, 60_000),
        mode === 'on' ? /handshake failed/ : /the peer speaks TLS|ECONNRESET/
      )
    }
  })

  await t.test('shows the lag in partitions that other brokers lead', async t => {
    const client = await RawClient.connectTls(all[0]!.address, { ca: folder.ca })
    const cluster = new Cluster({ brokers: all, timeoutMs: 60_000, ...folder.login() })
    t.teardown(() => {
      client.close()
      cluster.close()
    })
    await logIn(client, 'SCRAM-SHA-256', 'admin', folder.adminPassword)
    await createTopic(client, 'orders', 3)
    const offsets = [0, 1, 2].map(partition => ({ topic: 'orders', partition, offset: 0 }))
    await new GroupAdmin(cluster).commit('billing', offsets)
    const page = async ({ address }: Broker): Promise<string> =>
      await new Promise((resolve, reject) => {
        const options = { ca: folder.ca, auth: `admin:${folder.adminPassword}`, agent: false }
        get(`https://${address}/metrics`, options, response => resolve(text(response))).on('error', reject)
      })
    const { topics } = await client.call(apis.metadata, 12, { topics: [{ name: 'orders' }] })
    t.ok(new Set(topics[0]!.partitions.map(({ leaderId }) => leaderId)).size > 1, 'no broker leads them all')
    await until(async () =>
      (await Promise.all(all.map(page))).join('').match(/^ringmq_consumergroup_lag\{.* 0$/gm)?.length === 3
    )
  })
})
