import { execFileSync } from 'node:child_process'
import net from 'node:net'
import { once } from 'node:events'
import t from 'tap'
import { canSharePort, holdPort, Listener, reservePort } from '../../src/net/listener.ts'

t.test('a connection that cannot be accepted is reported, and the next one is taken', async t => {
  const servers: net.Server[] = []
  const listen = net.Server.prototype.listen
  // Node's own server, to do to it what the system does when no file descriptor is left.
  t.teardown(() => {
    net.Server.prototype.listen = listen
  })
  net.Server.prototype.listen = function (this: net.Server, ...args: [handle: unknown]) {
    servers.push(this)
    return listen.apply(this, args)
  } as typeof listen
  const [errors, remotes]: [Error[], string[]] = [[], []]
  const listener = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    accept: (handle, remote) => {
      remotes.push(remote)
      new net.Socket({ handle } as net.SocketConstructorOpts).destroy()
    },
    onError: error => errors.push(error)
  })
  servers[0]!.emit('error', new Error('accept EMFILE'))
  t.match(errors, [{ message: 'accept EMFILE' }])
  const client = net.connect(listener.port, '127.0.0.1')
  await once(client, 'close')
  t.equal(remotes.length, 1)
  listener.close()
})

t.test('a connection that was reset before the accept is not passed on without an address', async t => {
  const remotes: string[] = []
  const listener = await Listener.listen({
    host: '127.0.0.1',
    port: 0,
    reusePort: false,
    accept: (handle, remote) => {
      remotes.push(remote)
      new net.Socket({ handle } as net.SocketConstructorOpts).destroy()
    },
    onError: () => {}
  })
  t.teardown(() => listener.close())
  // This thread accepts nothing while it waits for the process.
  const script = `const s = net.connect(${listener.port}, '127.0.0.1'); s.write('put', () => s.resetAndDestroy())`
  execFileSync(process.execPath, ['-e', script])
  await once(net.connect(listener.port, '127.0.0.1'), 'close')
  t.same([...new Set(remotes.map(remote => remote.split(':')[0]))], ['127.0.0.1'])
})

t.test('a port is reserved without letting anybody in, and only if nobody listens on it', async t => {
  const listen = net.Server.prototype.listen
  t.teardown(() => {
    net.Server.prototype.listen = listen
  })
  net.Server.prototype.listen = () => {
    throw new Error('it listens')
  }
  const port = await reservePort('127.0.0.1', 0)
  t.equal(await reservePort('127.0.0.1', port), port, 'it is free again')
  net.Server.prototype.listen = listen
  const other = await Listener.listen({ host: '127.0.0.1', port, reusePort: true, accept: () => {}, onError: () => {} })
  t.teardown(() => other.close())
  await t.rejects(reservePort('127.0.0.1', port), { code: 'EADDRINUSE', port })
})

t.test('the system does not choose a held port, and listeners can have it', { skip: !canSharePort }, async t => {
  using holds = new DisposableStack()
  const ports = new Set<number>()
  // Linux chooses among some 7,000 ports: without the holds, about six of these would repeat another one.
  for (let i = 0; i < 300; i++) {
    const port = await reservePort('127.0.0.1', 0)
    holds.use(holdPort('127.0.0.1', port))
    ports.add(port)
  }
  t.equal(ports.size, 300)
  const [port] = ports
  await t.rejects(once(net.connect(port!, '127.0.0.1'), 'connect'), { code: 'ECONNREFUSED' })
  for (const reusePort of [false, true]) {
    const listener = await Listener.listen({ host: '127.0.0.1', port: port!, reusePort, accept () {}, onError () {} })
    t.equal(listener.port, port)
    listener.close()
  }
})
