/**
 * A cluster of the last release is upgraded and secured under load, and then gets a new certificate and a new cluster
 * secret. Every step is one that an operator takes: a command, a restart, or a copy of the brokers' folder.
 */
import { X509Certificate } from 'node:crypto'
import { cpSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import type { Test } from 'tap'
import type { BrokerSecurity } from '../../../src/cli/security/status-view.ts'
import { metadata } from '../../../src/protocol/apis/metadata.ts'
import { secretFingerprint } from '../../../src/security/secret-fingerprint.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { RawClient } from '../../support/raw-client.ts'
import { sleep } from '../../support/cluster-client.ts'
import { openRelease } from '../last-release.ts'
import { freePort } from '../../support/ports.ts'
import { until } from '../../support/until.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { passwordOf, roles, Shop } from './shop.ts'
import {
  commandLine,
  prepareCluster,
  sizeFlags,
  startAll,
  succeeding,
  untilHealthy,
  untilSecured,
  waitMsMax
} from './stage.ts'

type Mode = 'off' | 'migrate' | 'on'
type Status = Extract<BrokerSecurity, { mode: string }>

/** A short round installs the new version and sets `migrate` in the same restart, which operators may do too. */
export async function upgrade (t: Test, { isShort }: { readonly isShort: boolean }): Promise<void> {
  const ringmq = succeeding(commandLine(t, isShort))
  const home = await temporaryFolder(t)
  const dir = join(home, 'security')
  const copyOf = (index: number): string => join(home, `broker-${index}`)
  const release = openRelease()
  const insidePorts = [await freePort(), await freePort(), await freePort()]
  const inside = (index: number): string =>
    `[{name: inside, bind: "127.0.0.1:${insidePorts[index]}", tls: off, auth: none}]`
  /** Returns the ports that a client of the first broker's second listener is told. */
  const portsInside = async (): Promise<number[]> => {
    const client = await RawClient.connect(`127.0.0.1:${insidePorts[0]}`)
    const { brokers } = await client.call(metadata, 12, { topics: [] }).finally(() => client.close())
    return brokers.map(({ port }) => port).sort()
  }
  /** The mode of each broker's next process. A broker of the release has none. */
  const modes: Mode[] = []
  const cluster = await prepareCluster(t, 3, {
    flags: [...sizeFlags(isShort), '--jobs-port', '0'],
    each: index =>
      modes[index] === undefined ? { root: release.root } : modes[index] === 'off' ? {} : {
        env: { RINGMQ_SECURITY: modes[index], RINGMQ_SECURITY_DIR: copyOf(index), RINGMQ_LISTENERS: inside(index) }
      }
  })
  const brokers = cluster.addresses
  await ringmq('security', 'init', dir, ...brokers)
  const folder = new SecurityFolder(dir)
  const asAdmin = async (...args: string[]): Promise<string> => await ringmq(...args, '--profile', folder.paths.profile)
  const statuses = async (): Promise<Status[]> => JSON.parse(await asAdmin('security', 'status', '--json')) as Status[]
  const shop = new Shop(t, isShort ? 400 : 10)

  const settle = async (step: string): Promise<void> => {
    await untilHealthy(cluster, async address =>
      modes[brokers.indexOf(address)] === 'on'
        ? await folder.getJson({ address }, '/cluster/status')
        : await (await fetch(`http://${address}/cluster/status`)).json())
    await shop.goesOn()
    t.pass(`the load goes on: ${step}`)
  }
  const roll = async (mode: Mode): Promise<void> => {
    for (const { index, name } of cluster.nodes) {
      t.same((await cluster.stop(index)).exit, { code: 0, signal: null }, `${name} stops cleanly`)
      modes[index] = mode
      await cluster.start(index)
      await settle(`${name} runs with security ${mode}`)
    }
  }
  /** Copies the brokers' folder to each broker. In a full round they differ for a while, as on real hosts. */
  const distribute = async (hasArrived?: (index: number) => Promise<boolean>): Promise<void> => {
    const arrival = async (index: number): Promise<void> =>
      await cluster.eventually('the broker uses the new files', waitMsMax, async () => {
        await sleep(1000)
        return await hasArrived!(index)
      })
    for (const { index } of cluster.nodes) {
      cpSync(folder.paths.brokerDir, copyOf(index), { recursive: true })
      if (hasArrived !== undefined && !isShort) await arrival(index)
    }
    if (hasArrived !== undefined && isShort) { for (const { index } of cluster.nodes) await arrival(index) }
  }

  await startAll(cluster)
  await cluster.isWhole()
  await Shop.createTopic({ brokers })
  await shop.deploy(() => ({ brokers }))
  await settle('the release')
  if (!isShort) await roll('off')
  await distribute()
  await roll('migrate')
  await untilSecured(cluster, folder)
  await until(async () => (await portsInside()).length === brokers.length)
  t.same(await portsInside(), insidePorts.toSorted(), 'the brokers register their further listeners')

  for (const [user, role] of Object.entries(roles)) {
    writeFileSync(join(home, user), `${passwordOf(user)}\n`)
    await asAdmin('user', 'add', user, '--password-file', join(home, user))
    await asAdmin('acl', 'grant', '--user', user, ...role)
  }
  const findings = async () => (await statuses()).flatMap(({ findings }) => findings)
  const open = async (): Promise<string[]> =>
    (await findings()).filter(({ kind, open }) => kind !== 'would-deny' && open > 0).map(({ kind }) => kind)
  t.ok((await open()).includes('anonymous-client'), 'the status shows the clients that must move')
  await shop.deploy(user => ({ brokers, ...folder.login(user, passwordOf(user)) }))
  await cluster.disconnect()
  await settle('the clients log in')
  await until(
    async () => await sleep(250).then(open).then(({ length }) => length === 0),
    'no insecure connection is left'
  )
  t.same(
    (await findings()).filter(({ kind, principal }) => kind === 'would-deny' && principal !== 'User:ANONYMOUS'),
    [],
    'the roles give the users all rights that they need'
  )

  await roll('on')
  t.same((await statuses()).map(({ mode }) => mode), ['on', 'on', 'on'], 'security is on')
  t.same(await cluster.views([]), [], 'no broker serves a plaintext client')

  await ringmq('security', 'renew', dir)
  const renewed = new X509Certificate(readFileSync(folder.paths.brokerCert)).fingerprint256
  await distribute(async index => {
    const client = await RawClient.connectTls(brokers[index]!, { ca: folder.ca })
    const shown = (client.socket as TLSSocket).getPeerX509Certificate()!.fingerprint256
    client.close()
    return shown === renewed
  })
  await settle('a new certificate')
  const [{ secrets: before }] = await statuses() as [Status]
  for (const step of ['add', 'swap', 'remove']) {
    await ringmq('security', 'rotate-secret', dir, step)
    const due = readFileSync(folder.paths.clusterSecret, 'utf8').trim().split('\n')
      .map(line => secretFingerprint(Buffer.from(line, 'base64'))).join()
    await distribute(async index =>
      (await statuses()).find(({ name }) => name === cluster.nodes[index]!.name)!.secrets.join() === due
    )
    await settle(`rotate-secret ${step}`)
  }
  t.notOk((await statuses()).some(({ secrets }) => secrets.includes(before[0]!)), 'no broker has the old secret')
  // Only new processes and new connections show that nothing depends on the old files.
  if (!isShort) await roll('on')
  await shop.check(t, { brokers, ...folder.login() })
}
