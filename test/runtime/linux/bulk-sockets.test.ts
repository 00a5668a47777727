/** The options that real connections get when they send ranges, as the kernel reports them. */
import fs from 'node:fs'
import t, { type Test } from 'tap'
import { BulkSockets, wideSocketsMax } from '../../../src/runtime/linux/bulk-sockets.ts'
import { ffiProblem, loadFfi } from '../../../src/runtime/linux/ffi.ts'
import { nodeSockets, tcpSocket } from '../../../src/net/node-sockets.ts'
import { Connection } from '../../../src/net/connection.ts'
import { FramePool } from '../../../src/net/frame-pool.ts'
import { WriteJoiner } from '../../../src/net/write-joiner.ts'
import { connectedPair } from '../../net/socket-kinds.ts'
import { until } from '../../support/until.ts'

const onLinux = { skip: ffiProblem() }
/** These lie below every kernel's default limits. */
const [usualBytes, wideBytes] = [100_000, 400_000]
/** A client that does not read cannot acknowledge this much. */
const largeBytes = 2 << 20

function bulkSockets (changes: object = {}): BulkSockets {
  const settings: Record<string, string> = {
    'ipv4/tcp_wmem': `4096\t16384\t${usualBytes}`,
    'core/wmem_max': String(wideBytes / 2),
    'ipv4/tcp_congestion_control': 'cubic',
    ...changes
  }
  return new BulkSockets(name => settings[name]!)
}

/** A connection whose client does not read until it is resumed. `peer` replaces the address that Node reports. */
async function connect (t: Test, bulk: BulkSockets, peer?: string) {
  let connection!: Connection
  const { client, close } = await connectedPair('tcp', (handle, remote) => {
    connection = new Connection({
      id: 1,
      handle,
      remote,
      owner: { handleClosed: () => {}, handleDirty: () => {} },
      limits: { requestBytesMax: 1024, unsentBytesMax: Infinity },
      shared: new Uint8Array(1024),
      pool: new FramePool(1 << 20),
      joiner: new WriteJoiner(16384),
      sockets: {
        ...nodeSockets,
        bulk,
        open: (...all) =>
          Object.defineProperties(tcpSocket(...all), peer === undefined ? {} : { remoteAddress: { value: peer } })
      }
    })
  })
  client.on('error', () => {})
  t.teardown(close)
  const { getsockopt } = loadFfi().dlopen(null, {
    getsockopt: { return: 'i32', arguments: ['i32', 'i32', 'i32', 'buffer', 'buffer'] }
  }).functions
  const option = (level: number, name: number): Buffer => {
    const value = Buffer.alloc(16)
    if (getsockopt(connection.descriptor, level, name, value, Int32Array.of(16)) !== 0) throw new Error('no option')
    return value
  }
  const send = (length: number): void => {
    connection.write({
      length,
      sendTo: () => 0,
      sendAhead: () => 0,
      read: (_at, done) => done({ bytes: new Uint8Array(length), release: () => {} })
    })
    connection.flush()
  }
  const bufferBytes = (): number => option(1, 7).readInt32LE()
  return { connection, client, send, bufferBytes, algorithm: () => String(option(6, 13)).replaceAll('\0', '') }
}

t.test('a socket is wide from its first large response until it moves to another thread', onLinux, async t => {
  const { connection, client, send, bufferBytes } = await connect(t, bulkSockets())
  send(usualBytes)
  t.not(bufferBytes(), wideBytes)
  send(usualBytes + 1)
  t.equal(bufferBytes(), wideBytes)
  client.resume()
  await until(() => connection.isFlushed && client.bytesRead === 2 * usualBytes + 1)
  let movedBytes = wideBytes
  connection.transfer(() => (movedBytes = bufferBytes()))
  t.not(movedBytes, wideBytes)
})

t.test('the kernel sizes the buffer if its limits allow no larger one, or are hidden', onLinux, async t => {
  const debian = { 'ipv4/tcp_wmem': '4096\t16384\t4194304', 'core/wmem_max': '212992' }
  for (const changes of [debian, { 'core/wmem_max': '' }, { 'ipv4/tcp_wmem': '' }]) {
    const bulk = bulkSockets(changes)
    const { connection, bufferBytes } = await connect(t, bulk)
    const before = bufferBytes()
    bulk.widen(connection, 8 << 20)
    t.equal(bufferBytes(), before)
  }
})

t.test('few sockets are wide, and they pass that on only when they are empty or closed', onLinux, async t => {
  const bulk = bulkSockets()
  const all = await Promise.all(Array.from({ length: wideSocketsMax + 2 }, async () => await connect(t, bulk)))
  for (const { send } of all) send(largeBytes)
  t.same(all.map(({ bufferBytes }) => bufferBytes() === wideBytes), all.map((_, index) => index < wideSocketsMax))
  const widens = (index: number): boolean => {
    bulk.widen(all[index]!.connection, largeBytes)
    return all[index]!.bufferBytes() === wideBytes
  }
  all[1]!.client.resume()
  await until(() => widens(wideSocketsMax))
  t.not(all[1]!.bufferBytes(), wideBytes)
  t.equal(widens(wideSocketsMax + 1), false)
  all[0]!.connection.destroy('done')
  t.equal(widens(wideSocketsMax + 1), true)
})

t.test('only BBR is replaced, and only on loopback', onLinux, async t => {
  const usual = fs.readFileSync('/proc/sys/net/ipv4/tcp_congestion_control', 'latin1').trim()
  const algorithmFor = async (configured: string, peer?: string): Promise<string> => {
    const { send, algorithm } = await connect(t, bulkSockets({ 'ipv4/tcp_congestion_control': configured }), peer)
    send(1)
    return algorithm()
  }
  t.equal(await algorithmFor('bbr'), 'reno')
  t.equal(await algorithmFor('bbr', '::ffff:127.0.0.1'), 'reno')
  t.equal(await algorithmFor('bbr', '192.0.2.1'), usual)
  t.equal(await algorithmFor('cubic'), usual)
})
