/** The checks of Node's private interfaces, the fallbacks, and what an operator sees of them. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { privateInterfaceNames } from '../../src/base/private-interfaces.ts'
import type { InterfaceUse } from '../../src/broker/main/check-interfaces.ts'
import { RingMQ } from '../../src/client/index.ts'
import { ffiProblem } from '../../src/runtime/linux/ffi.ts'
import { ringmq, startRingmq } from '../cli/kit.ts'
import { environment, root, run } from '../system/package/kit.ts'
import { securityFolder } from '../security/kit.ts'
import { temporaryFolder } from './kit.ts'
import { eventually } from '../support/until.ts'

const folder = await securityFolder(t)
const cwd = await temporaryFolder(t)
writeFileSync(
  join(cwd, 'broker.json'),
  JSON.stringify({
    bind_port: 0,
    jobs_port: 0,
    threads: 2,
    security: { mode: 'migrate', dir: folder.brokerOptions().securityDir },
    listeners: [{ name: 'certified', bind: '127.0.0.1:0', auth: 'certificate' }]
  })
)
const secured = ['--config', 'broker.json']
const changedNode = { NODE_OPTIONS: `-r ${JSON.stringify(join(import.meta.dirname, 'changed-node.cjs'))}` }
const withFfi = (state: string): string => ffiProblem() === undefined ? state : 'unavailable'

async function states (...flags: string[]): Promise<string[]> {
  const { stdout } = await ringmq(['config', 'show', '--json', ...flags], { cwd })
  const shown = JSON.parse(String(stdout)) as Array<{ key: string, interfaces: InterfaceUse[] }>
  return shown.find(({ key }) => key === 'private_interfaces_off')!.interfaces.map(({ state }) => state)
}

t.test('config show says which interfaces a broker would use', async t => {
  t.same(await states(...secured), ['in use', 'in use', 'in use', withFfi('in use'), 'on demand'])
  t.same(await states('--io', 'portable'), ['in use', 'not needed', 'not needed', 'not needed', 'on demand'])
  t.same(
    await states(...secured, '--private-interfaces-off', 'tls-sockets,ffi'),
    ['in use', 'turned off', 'in use', 'turned off', 'on demand']
  )
  const { stdout } = await ringmq(['config', 'show', ...secured, '--private-interfaces-off', 'all'], { cwd })
  for (const name of privateInterfaceNames) t.match(String(stdout), new RegExp(`│ ${name} +│ turned off │`))
})

t.test('a broker notices that the interfaces behave differently, and serves without them', async t => {
  const broker = startRingmq(['broker', ...secured], { cwd, env: changedNode })
  t.teardown(async () => await broker.end('SIGKILL'))
  const banner = await broker.until(/Try next/)
  const address = /is ready on (\S+:\d+)\n/.exec(banner)![1]!
  // The log is written in the background, and comes through another pipe than the banner.
  const log = banner + await eventually(t, () => broker.stderr(), 'private interfaces of Node.js')
  for (const name of privateInterfaceNames.filter(name => name !== 'zlib-handles')) {
    if (name !== 'ffi' || ffiProblem() === undefined) t.match(log, `private interface ${name} has failed`)
  }
  t.match(log, /"socket-handles":"failed".*private interfaces of Node\.js/)
  t.match(banner, /sends +one by one/)
  t.equal((await fetch(`http://${address}/health`)).status, 200)
  const value = Buffer.alloc(300_000, 'lamp')
  for (const [topic, options] of [['plain', {}], ['secured', { tls: { ca: folder.ca } }]] as const) {
    await using client = new RingMQ({ brokers: address, timeout: '1m', ...options })
    await client.producer().send({ topic, value })
    const messages = client.reader({ topic })[Symbol.asyncIterator]()
    t.ok(value.equals((await messages.next()).value!.value!), `a ${topic} client gets its message`)
    await messages.return!()
  }
})

t.test('ports pass their tests without the interfaces', async t => {
  for (const file of ['tls/client-ports', 'proxied-connections', 'peers/link-security.integration']) {
    const args = ['--import', './test/net/public-interfaces.ts', `test/net/${file}.test.ts`]
    await t.resolves(run(process.execPath, args, { cwd: root, env: environment, timeout: 300_000 }), file)
  }
})
