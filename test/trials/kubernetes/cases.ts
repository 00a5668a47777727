/** The chart's optional values, its probes and its backups. Each case installs the release anew. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { startSeaweed } from '../../backup/seaweed.ts'
import { runPasted } from '../../system/deploy/container.ts'
import { kubectl, list } from './control-plane.ts'
import { Load, service } from './load.ts'
import { nodeAddress } from './node/network.ts'
import { asAdmin, commandsOf, followNotes, poll, type Release } from './release.ts'

/** Three secured brokers whose names have only IPv6 addresses, with the optional values. */
export async function values (release: Release): Promise<void> {
  const text = `
    userId: 1000680000
    security: { tlsSecret: issued }
    jobs: { enabled: true, principal: "User:worker" }
    metrics: { enabled: true }
    rack: { label: topology.kubernetes.io/zone }
    extraEnv: [{ name: RINGMQ_DEFAULT_REPLICATION_FACTOR, value: "2" }]`
  const config = '--set=config.bind_addr=::,config.http.console=on'
  const outside = '--set=outside.type=NodePort,outside.addresses={localhost:31090,localhost:31091,localhost:31092}'
  const security = await followNotes(await release.apply(text, [config, outside]))
  await kubectl('create secret tls issued --cert=security/broker/cert.pem --key=security/broker/key.pem')
  await release.rolledOut()
  assert.equal(await release.pod(0).container!.exec(['stat', '--printf=%u', '/data/ringmq']), '1000680000')
  assert(await release.pod(0).passes('livenessProbe'))
  const load = await Load.once({ ...security.login(), brokers: 'localhost:31090' })
  assert.match(await asAdmin('topic create other'), /2 replicas/)
  const { items } = await security.getJson({ address: `${service}:9092` }, '/api/v1/brokers') as any
  assert.deepEqual(items.map(({ rack }: any) => rack).sort(), ['zone-0', 'zone-1', 'zone-2'])
  assert((await fetch(`http://${release.pod(0).hostName}:9100/health`)).ok)

  await asAdmin('acl grant --user worker --role worker --tube default')
  const { ports } = (await list('services')).find(({ metadata }) => metadata.name === 'mq-ringmq').spec
  await poll(async () => {
    const socket = connect(ports.find(({ name }: any) => name === 'jobs').port, service)
    socket.write('put 0 0 60 2\r\nhi\r\n')
    return String(await once(socket, 'data').finally(() => socket.destroy())).startsWith('INSERTED')
  })

  const last = release.pod(2)
  // Brokers with and without security cannot talk to each other, so all must restart at once.
  await release.apply(text, [config, '--set=security.mode=off,extraArgs={--lower-security}'])
  await poll(() => last.isDeleted)
  await kubectl('delete pods mq-ringmq-0 mq-ringmq-1')
  await release.rolledOut()
  await load.check()
}

export async function probes (release: Release): Promise<void> {
  const security = await followNotes(await release.apply())
  await release.rolledOut()
  const load = await Load.once(security.login())
  const [first, others] = [release.pod(0), [release.pod(1), release.pod(2)]]
  for (const pod of others) pod.container!.signal('SIGSTOP')
  assert(!await release.pod(1).passes('livenessProbe'), 'a frozen broker fails')
  assert(await first.passes('livenessProbe'), 'a broker without a majority passes')
  first.container!.signal('SIGKILL')
  await poll(async () => first.exitCodes.length === 1 && await first.passes('startupProbe'))
  assert(await first.passes('livenessProbe'), 'a broker that recovers alone passes as soon as its startup probe has')
  assert(!await first.passes('readinessProbe'))
  for (const pod of others) pod.container!.signal('SIGCONT')
  await poll(() => [first, ...others].every(pod => pod.isReady))
  await load.check(security.login())
}

/** Backs up three secured brokers to S3, and restores them as the manual describes. */
export async function bucket (release: Release): Promise<void> {
  const seaweed = await startSeaweed()
  // The pods reach SeaweedFS through this proxy, which tries the startup probe of each broker that downloads.
  const startups: boolean[] = []
  const proxy = createServer(client => {
    const broker = [0, 1, 2].map(index => release.pod(index)).find(({ address }) => address === client.remoteAddress)
    async function* probing (chunks: AsyncIterable<Buffer>) {
      for await (const chunk of chunks) {
        if (broker && chunk.toString('latin1', 0, 4) === 'GET ') startups.push(await broker.passes('startupProbe'))
        yield chunk
      }
    }
    const server = connect(seaweed.port, '127.0.0.1')
    Promise.all([pipeline(client, probing, server), pipeline(server, client)]).catch(() => client.destroy())
  })
  await once(proxy.listen(9000, nodeAddress[4]), 'listening')
  const variables = Object.entries({ ...seaweed.env, AWS_ENDPOINT_URL: `http://${nodeAddress[4]}:9000` })
  writeFileSync('bucket.env', variables.map(pair => pair.join('=')).join('\n'))

  const security = await followNotes(await release.apply())
  await release.rolledOut()
  const load = await Load.once(security.login())
  await runPasted(commandsOf('Make backups').join('').replace('s3://backups/ringmq', seaweed.url))
  const id = await release.backupOf('now')

  startups.length = 0
  await release.restore(id, async () => {
    assert.deepEqual(new Set(startups), new Set([false]), 'the liveness probe does not begin during the download')
    assert(await release.pod(0).passes('livenessProbe'))
    await load.check(security.login())
  })
  await seaweed.close()
}

/** Backs up one broker without security to a claim, and restores the backup into three. */
export async function claim (release: Release): Promise<void> {
  const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } }
  const object = { apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'backups' }, spec }
  writeFileSync('claim.json', JSON.stringify(object))
  await kubectl('create --filename claim.json')
  const text = `
    security: { mode: off }
    backup: { schedule: "@daily", claim: backups, extraArgs: [--json] }`
  await release.apply(text, ['--set=replicas=1'])
  await release.rolledOut()
  const load = await Load.once()
  await kubectl('create job now --from=cronjob/mq-ringmq-backup')
  await release.restore(await release.backupOf('now'), async () => await load.check())
}
