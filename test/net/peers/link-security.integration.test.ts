/** Links with the cluster secret as their key: who gets in, rotation, and the fallback during a migration. */
import { once } from 'node:events'
import type net from 'node:net'
import tls from 'node:tls'
import t, { type Test } from 'tap'
import { until } from '../../support/until.ts'
import { selfSigned } from '../tls/self-signed.ts'
import { frame, type LinkMode, Recorder, secretOf, transportOf } from './transport-kit.ts'

const host = '127.0.0.1'

/** A broker that echoes frames. */
async function broker (t: Test, mode: LinkMode, ...secrets: number[]) {
  const dependencies = transportOf(mode, { secrets })
  const accepted: Recorder[] = []
  const listener = await dependencies.transport.listen({ host, port: 0, reusePort: false }, connection => {
    const recorder = Object.assign(new Recorder(), { connection })
    recorder.onFrame = () => connection.write([frame(8, 2)])
    accepted.push(recorder)
    return recorder
  })
  t.teardown(async () => {
    for (const { connection } of accepted) connection.destroy('over')
    await listener.close()
  })
  /** Resolves when the link has carried a frame each way, or has ended. */
  const dial = async ({ port }: { port: number }): Promise<Recorder> => {
    const link = new Recorder()
    link.connection = dependencies.transport.connect({ host, port }, link)
    await until(() => link.isOpen || link.end !== undefined)
    await works(link)
    return link
  }
  const setSecrets = (...fills: number[]): void => dependencies.files.update({ clusterSecrets: fills.map(secretOf) })
  return { ...dependencies, port: listener.port, accepted, dial, setSecrets }
}

async function works (link: Recorder): Promise<boolean> {
  const before = link.frames.length
  link.connection.write([frame(8, 1)])
  await until(() => link.frames.length > before || link.end !== undefined)
  return link.end === undefined
}

t.test('only a peer with the secret gets in, and both sides log the remedy', async t => {
  const [a, b, stranger, plain] = await Promise.all([
    broker(t, 'on', 1),
    broker(t, 'on', 1),
    broker(t, 'on', 2),
    broker(t, 'off')
  ])
  t.match(await stranger.dial(a), { isOpen: false, end: { text: /handshake failed.*cluster.secret/, refused: false } })
  t.match(await plain.dial(a), { frames: { length: 0 }, end: { text: /the peer speaks TLS|ECONNRESET/ } })
  t.match(a.lines, [/cluster.secret is not in this broker's/, /speaks plaintext.*migrate or on/])
  t.equal(a.accepted.length, 0)
  t.match(await a.dial(plain), { isOpen: false, end: { text: /security.mode migrate or on/ } })
  t.match(plain.accepted, [{ frames: { length: 0 }, end: { text: /the peer speaks TLS/ } }])
  t.equal(plain.accepted.length, 1, 'no fallback')
  t.ok(await works(await b.dial(a)))
})

t.test('knowing the name of the key, or having a certificate, is not enough', async t => {
  const a = await broker(t, 'on', 1)
  const identity = await selfSigned([{ CN: ['broker'] }])
  let name = ''
  const impostor = tls.createServer({
    ...identity,
    pskCallback: (_socket, offered) => {
      name = offered
      return null
    }
  })
  await once(impostor.listen(0, host), 'listening')
  t.teardown(() => impostor.close())
  const { port } = impostor.address() as net.AddressInfo
  t.equal((await a.dial({ port })).isOpen, false)
  // This variable turns off the check of certificates, as if the impostor's were trusted.
  t.intercept(process, 'env', { value: { ...process.env, NODE_TLS_REJECT_UNAUTHORIZED: '0' } })
  t.intercept(process, 'emitWarning', { value: () => {} })
  t.match(await a.dial({ port }), { isOpen: false, end: { text: /shows a certificate/ } })

  t.match(name, /^[0-9a-f]{16}$/)
  const ciphers = 'TLS_AES_128_GCM_SHA256'
  for (const options of [identity, { ciphers, pskCallback: () => ({ identity: name, psk: secretOf(9) }) }]) {
    await once(tls.connect({ host, port: a.port, rejectUnauthorized: false, ...options }), 'error')
  }
  t.equal(a.accepted.length, 0)
})

t.test('a rotation keeps brokers connectable at each step, and removing a secret closes its links', async t => {
  const [a, b] = [await broker(t, 'on', 1), await broker(t, 'on', 1)]
  const old = [await a.dial(b), await b.dial(a)]
  let recent: Recorder[] = []
  for (const secrets of [[1, 2], [2, 1]]) {
    for (const one of [a, b]) {
      one.setSecrets(...secrets)
      recent = [await a.dial(b), await b.dial(a)]
      for (const link of [...old, ...recent]) t.ok(await works(link))
    }
  }
  a.setSecrets(2)
  await until(() => old.every(({ end }) => end !== undefined), 'both the dialed and the accepted link close')
  t.match(old[0]!.end, { text: /removed from cluster.secret/, refused: false })
  for (const link of recent) t.ok(await works(link))
  b.setSecrets(1)
  t.equal((await b.dial(a)).isOpen, false)
})

t.test('during a migration links use TLS where they can, and plaintext ones are reported while they last', async t => {
  const [a, b, secured, old] = await Promise.all([
    broker(t, 'migrate', 1),
    broker(t, 'migrate', 1),
    broker(t, 'on', 1),
    broker(t, 'off')
  ])
  for (const link of [await a.dial(b), await a.dial(secured), await secured.dial(a)]) t.ok(await works(link))
  t.same([a.insecure.size, b.insecure.size], [0, 0])
  const links = [await a.dial(old), await old.dial(a)]
  for (const link of links) t.ok(await works(link))
  t.same([...a.insecure], Array.from(links, () => ({ kind: 'plaintext-link', host, listener: '' })))
  for (const { connection } of links) connection.destroy('over')
  await until(() => a.insecure.size === 0)
})

t.test('a link that is given up during its handshake does not fall back', async t => {
  const a = await broker(t, 'migrate', 1)
  const link = new Recorder()
  let connections = 0
  const silent = tls.createServer({
    pskCallback: () => {
      link.connection.destroy('late')
      return null
    }
  })
  silent.on('connection', () => connections++)
  await once(silent.listen(0, host), 'listening')
  t.teardown(() => silent.close())
  link.connection = a.transport.connect({ host, port: (silent.address() as net.AddressInfo).port }, link)
  await until(() => link.end !== undefined)
  t.same([link.end!.text, link.isOpen, connections], ['late', false, 1])
})
