/** The resolver, and the sockets that use its addresses. */
import dns from 'node:dns'
import t from 'tap'
import { type Logger, silentLogger } from '../../../src/base/logging/logger.ts'
import { PeerCalls } from '../../../src/net/peers/peer-calls.ts'
import { type Resolution, Resolver } from '../../../src/net/peers/resolver.ts'
import { systemLookUp } from '../../../src/net/peers/system-lookup.ts'
import { nodeScheduler } from '../../../src/runtime/actors/scheduler.ts'
import { VirtualScheduler } from '../../runtime/virtual-scheduler.ts'
import { MemoryNetwork } from './memory-network.ts'
import { transportOf } from './transport-kit.ts'

const host = 'b.mq.test'
const addresses = ['10.0.0.1', 'fd00::1']
const timeoutMs = 5000

function setUp () {
  const scheduler = new VirtualScheduler()
  const lookups: Array<(resolution: Resolution) => void> = []
  const resolver = new Resolver(async () => await new Promise(resolve => lookups.push(resolve)), scheduler)
  const learn = async (resolution: Resolution, name = host): Promise<void> => {
    const refreshed = resolver.refresh(name)
    lookups.pop()!(resolution)
    await refreshed
  }
  return { scheduler, lookups, resolver, learn }
}

t.test('only different addresses are a change, and a failure keeps the last ones', async t => {
  const { resolver, learn } = setUp()
  await learn({ addresses: addresses.toReversed() })
  const changes: string[] = []
  resolver.onChange = name => changes.push(name)
  await learn({ addresses })
  await learn({ failure: 'ENOTFOUND' })
  t.same(resolver.known(host), addresses)
  t.same(changes, [])
  await learn({ addresses: ['10.0.0.2'] })
  t.same(changes, [host])
})

t.test('an IP address needs no lookup', async t => {
  for (const address of addresses) t.same(await setUp().resolver.resolve(address, timeoutMs), [address])
})

t.test('threads share one lookup, and a new thread gets the last addresses while it hangs', async t => {
  const { scheduler, lookups, resolver, learn } = setUp()
  await learn({ addresses })
  for (let count = 0; count < 2; count++) {
    const thread = new Resolver(async (name, known) => await resolver.serve(name, known), scheduler)
    t.same(await thread.refresh(host), { addresses })
  }
  t.equal(lookups.length, 1)
})

t.test('a thread gets the addresses from before the start only if the lookup fails or hangs', async t => {
  const moved = { addresses: ['10.0.0.2'] }
  for (const resolution of [moved, { failure: 'EAI_AGAIN' }, undefined]) {
    const { scheduler, resolver, learn } = setUp()
    resolver.restore(new Map([[host, addresses]]))
    const served = resolver.serve(host, undefined)
    await (resolution === undefined ? scheduler.advance(timeoutMs) : learn(resolution))
    t.same(await served, resolution === moved ? moved : { addresses })
  }
})

t.test('a single request prefers fresh addresses, and gets none for a name that is gone', async t => {
  const { resolver, learn } = setUp()
  const resolveBy = async (resolution: Resolution) =>
    (await Promise.all([resolver.resolve(host, timeoutMs), learn(resolution)]))[0]
  await t.rejects(resolveBy({ failure: 'EAI_AGAIN' }), { code: 'EAI_AGAIN' })
  await learn({ addresses: ['10.0.0.2'] })
  t.same(await resolveBy({ addresses }), addresses)
  t.same(await resolveBy({ failure: 'EAI_AGAIN' }), addresses)
  await t.rejects(resolveBy({ failure: 'ENOTFOUND' }), { code: 'ENOTFOUND' })
})

t.test('a lookup that outlasts a call serves the next one', async t => {
  const { scheduler, resolver, learn } = setUp()
  const transport = new MemoryNetwork(scheduler).transport(1)
  const calls = new PeerCalls({ transport, resolveHost: resolver.resolve, scheduler, logger: silentLogger })
  await calls.listen({ host, port: 1 }, () => ({ nodeName: 'b' }))
  const call = async () =>
    (await Promise.all([calls.discover({ host, port: 1 }, timeoutMs).catch(String), scheduler.advance(timeoutMs)]))[0]
  t.match(await call(), /no response from DNS within 5000 ms/)
  await learn({ addresses })
  t.same(await call(), { nodeName: 'b' })
})

t.test('names and lookups are bounded', async t => {
  const namesMax = 1024
  const { resolver, learn } = setUp()
  for (let index = 0; index <= namesMax; index++) await learn({ addresses }, `b${index}`)
  t.equal(resolver.known('b0'), undefined)
  t.same(resolver.known('b1'), addresses)
  for (let index = 0; index < namesMax; index++) resolver.refresh(`b${index}`)
  t.same(await resolver.refresh(host), { failure: 'too many lookups' })
})

t.test('the log names lookups that are slow or fail, until the broker stops', async t => {
  const [scheduler, stopped] = [new VirtualScheduler(), new AbortController()]
  const lines: unknown[] = []
  const logger: Logger = { ...silentLogger, warn: (fields, text) => lines.push([text, fields]) }
  const { lookup } = dns
  t.teardown(() => Object.assign(dns, { lookup }))
  const linesOf = async (ms: number, error?: object): Promise<unknown[]> => {
    Object.assign(dns, {
      lookup: (_host: string, _options: object, done: (...results: unknown[]) => void) => {
        scheduler.now += ms
        done(error, addresses.map(address => ({ address })))
      }
    })
    await systemLookUp(logger, stopped.signal, scheduler.clock)(host, addresses)
    return lines.splice(0)
  }
  t.same(await linesOf(999), [])
  t.same(await linesOf(5000), [['a DNS lookup was slow', { host, tookMs: 5000, addresses }]])
  t.same(await linesOf(1, { code: 'EAI_AGAIN' }), [['a DNS lookup failed: EAI_AGAIN', { host, tookMs: 1, addresses }]])
  stopped.abort()
  t.same(await linesOf(5000), [])
})

for (const [near, far] of [['off', 'off'], ['on', 'on'], ['migrate', 'off']] as const) {
  t.test(`a socket connects to the known addresses, from security ${near} to ${far}`, async t => {
    const dependencies = {
      resolveHost: async () => ['::ffff:127.0.0.1', '127.0.0.1'],
      scheduler: nodeScheduler,
      logger: silentLogger
    }
    const [caller, callee] = [near, far].map(mode =>
      new PeerCalls({ ...dependencies, transport: transportOf(mode).transport })
    )
    const { port, close } = await callee!.listen({ host: '127.0.0.1', port: 0 }, () => ({ nodeName: 'b' }))
    t.teardown(close)
    t.same(await caller!.discover({ host, port }, 60_000), { nodeName: 'b' })
  })
}
