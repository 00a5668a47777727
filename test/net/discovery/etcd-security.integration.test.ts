/** A real etcd that requires TLS, a client certificate and a password. */
import { writeFileSync } from 'node:fs'
import { request } from 'node:https'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import t from 'tap'
import type { EtcdAccess } from '../../../src/net/discovery/etcd-access.ts'
import { EtcdClient } from '../../../src/net/discovery/etcd-client.ts'
import { EtcdCluster } from '../../../src/net/discovery/etcd-cluster.ts'
import { openBroker, temporaryFolder } from '../../broker/kit.ts'
import { selfSigned } from '../tls/self-signed.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { EtcdServer, withoutEtcd } from './kit.ts'

t.test('TLS, a client certificate and a password', { skip: withoutEtcd ?? false }, async t => {
  const dir = await temporaryFolder(t)
  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text)
    return join(dir, name)
  }
  const [own, client, named] = [
    await selfSigned([{ O: ['etcd'] }]),
    await selfSigned([{ O: ['brokers'] }]),
    await selfSigned([{ CN: ['ringmq'] }])
  ]
  const etcdCaFile = file('etcd.pem', own.cert)
  const server = await EtcdServer.start(t, [
    `--cert-file=${etcdCaFile}`,
    `--key-file=${file('etcd.key', own.key)}`,
    `--trusted-ca-file=${file('trusted.pem', own.cert + client.cert + named.cert)}`,
    '--client-cert-auth',
    '--bcrypt-cost=4'
  ])
  const endpoint = `https://${server.endpoint}`
  const call = async (path: string, body: object, authorization = ''): Promise<{ token: string }> =>
    await new Promise((resolve, reject) => {
      const options = {
        method: 'POST',
        ca: own.cert,
        ...client,
        agent: false,
        headers: authorization === '' ? {} : { authorization }
      }
      request(`${endpoint}/v3/auth/${path}`, options, response => {
        if (response.statusCode === 200) resolve(json(response) as Promise<{ token: string }>)
        else reject(new Error(`${path}: HTTP ${response.statusCode}`))
      }).on('error', reject).end(JSON.stringify(body))
    })
  const access = {
    etcdCaFile,
    etcdCertFile: file('client.pem', client.cert),
    etcdKeyFile: file('client.key', client.key),
    etcdUser: 'ringmq',
    etcdPasswordFile: file('password', '\ufeffplanted pässword \r\n')
  }
  const etcd = new EtcdClient([endpoint], 30_000, access)
  t.equal(await etcd.putOnce('/ringmq/k', 'v'), 'v', 'a password can be set up before etcd requires it')

  const perm = { permType: 'READWRITE', key: btoa('/ringmq/'), range_end: btoa('/ringmq0') }
  for (const [name, password] of [['root', 'root'], ['ringmq', 'planted pässword ']]) {
    await call('user/add', { name, password })
    await call('role/add', { name })
    await call('user/grant', { user: name, role: name })
  }
  await call('role/grant', { name: 'ringmq', perm })
  await call('enable', {})
  const lease = await etcd.grant(600)
  t.same([await etcd.put('/ringmq/l', 'v', lease), await etcd.keepAlive(lease)], [true, true])

  await t.test('a rejected token is renewed', async t => {
    const asRoot = async (path: string, body: object): Promise<unknown> =>
      await call(path, body, (await call('authenticate', { name: 'root', password: 'root' })).token)
    await asRoot('role/add', { name: 'another' })
    t.equal(await etcd.put('/ringmq/l', 'w', lease), true, 'after a change of roles')
    await asRoot('user/changepw', { name: 'ringmq', password: 'planted anew' })
    file('password', 'planted anew\n')
    t.equal((await etcd.list('/ringmq/')).size, 2, 'with a new password, which needs no restart')
    await server.kill()
    await server.start()
    t.equal(await etcd.keepAlive(lease), true)
    await etcd.revoke(lease)
    t.equal((await etcd.list('/ringmq/')).size, 1, 'after a restart of etcd')
  })

  await t.test('errors name the remedy', async t => {
    const cases: Array<[EtcdAccess, RegExp]> = [
      [{ etcdCaFile: '' }, /set discovery.etcd.ca_file/],
      [{ etcdCaFile: file('empty', '\n') }, /discovery.etcd.ca_file .* is empty/],
      [{ etcdCertFile: '', etcdKeyFile: '' }, /check discovery.etcd.cert_file/],
      [
        { etcdCertFile: file('named.pem', named.cert), etcdKeyFile: file('named.key', named.key) },
        /without a common name/
      ],
      [{ etcdUser: '' }, /check discovery.etcd.user/],
      [{ etcdPasswordFile: file('wrong', 'planted wrong') }, /check discovery.etcd.user/],
      [{ etcdPasswordFile: join(dir, 'none') }, /discovery.etcd.password_file .* cannot be read \(ENOENT\)/]
    ]
    for (const [changes, expected] of cases) {
      const message = await new EtcdClient([endpoint], 30_000, { ...access, ...changes }).list('/ringmq/')
        .then(() => 'listed', (error: Error) => error.message)
      t.match(message, expected)
      t.notMatch(message, /planted/)
    }
    await t.rejects(etcd.list('/other/'), /permission denied.*readwrite/)
  })

  await t.test('a broker founds its cluster and registers', async t => {
    const { clusterId } = await openBroker(t, {
      ...access,
      dataDir: await temporaryFolder(t),
      threads: 1,
      raftAddr: `127.0.0.1:${await freePort()}`,
      discoveryType: 'etcd',
      discoveryEndpoints: [endpoint],
      clusterName: 'secured'
    })
    const cluster = new EtcdCluster(etcd, 'secured')
    await until(async () => (await cluster.brokers()).length > 0)
    t.match(await cluster.brokers(), [{ clusterId }])
  })
})
