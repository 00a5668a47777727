/** The life of a secured cluster under load. Each step begins and ends with three ready brokers. */
import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import type { ClusterStatus } from '../../../src/net/gateway/cluster-status.ts'
import type { SecurityFolder } from '../../security/kit.ts'
import { runPasted } from '../../system/deploy/container.ts'
import { chart, run } from '../../system/deploy/tools.ts'
import { openRelease } from '../last-release.ts'
import { call, kubectl } from './control-plane.ts'
import { Load } from './load.ts'
import type { Pod } from './node/pod.ts'
import { asAdmin, commandsOf, followNotes, poll, type Release } from './release.ts'

interface Site {
  readonly release: Release
  readonly security: SecurityFolder
  readonly load: Load
}

export const steps: Record<string, (site: Site) => Promise<void>> = {
  upgrade,
  resize,
  evict,
  volume,
  renew,
  mistype,
  rollback
}
const mistake = '--set=config.log.retention_ms=7dayz'

export async function rollouts (release: Release, chosen: readonly string[]): Promise<void> {
  const first = chosen.includes('upgrade') ? join(openRelease().root, 'deploy/helm/ringmq') : chart
  const security = await followNotes(await release.apply('', [], first))
  await release.rolledOut()
  const site = { release, security, load: await Load.start(security.login()) }
  for (const name of Object.keys(steps).filter(name => chosen.includes(name))) {
    await untilStatus(
      site,
      ({ leaderless, underReplicated, reassigning }) => leaderless + underReplicated + reassigning === 0
    )
    await steps[name]!(site)
    await site.load.goesOn()
    console.log(`${name}: ${await site.load.check(security.login())}`)
  }
  await site.load.stop()
}

/** Goes from the chart and the image of the last release to the present ones. */
async function upgrade (site: Site): Promise<void> {
  const { release } = site
  const [old, { level }] = [podsOf(release), openRelease()]
  assert.equal((await statusOf(site)).featureLevel, level)
  await release.apply()
  await release.rolledOut()
  assert.deepEqual(old.map(pod => pod.exitCodes), [[0], [0], [0]], 'each old broker has stopped cleanly')
  assert.deepEqual(podsOf(release).map(pod => pod.exitCodes), [[], [], []], 'no new one has ended')
  await untilStatus(site, ({ featureLevel }) => featureLevel === featureRange.max)
}

/** Grows to five brokers and shrinks again, as the chart's values describe. */
async function resize (site: Site): Promise<void> {
  const { release } = site
  const founders = podsOf(release)
  await release.apply('replicas: 5')
  await release.rolledOut()
  for (const index of [3, 4]) await asAdmin(`cluster add mq-ringmq-${index} --wait`)
  await untilStatus(site, ({ brokers }) => brokers.filter(({ replicas }) => replicas > 0).length === 5)
  for (const index of [4, 3]) {
    const { name } = release.pod(index)
    await asAdmin(`cluster drain ${name} --wait`)
    await release.apply(`replicas: ${index}`)
    await kubectl(`wait pod/${name} --for=delete --timeout=3m`)
    await untilStatus(site, ({ brokers }) => brokers.find(broker => broker.name === name)!.state === 'fenced')
    await asAdmin(`cluster remove ${name}`)
  }
  await untilStatus(site, ({ brokers }) => brokers.length === 3)
  assert.deepEqual(founders.flatMap(pod => pod.exitCodes), [], 'no other broker has restarted')
}

/** Evicts two pods as quickly as the disruption budget allows, as the drain of two nodes does. */
async function evict ({ release }: Site): Promise<void> {
  const [first, second] = [release.pod(0), release.pod(1)]
  await poll(async () => await isEvicted(first))
  await poll(async () => await isEvicted(second))
  assert(release.pod(0) !== first && release.pod(0).isReady, 'the second eviction waits until the first pod is back')
  await release.replaced(second)
}

/** A node is lost with its disk. The next pod goes as soon as it may, so that the majority needs the new volume. */
async function volume ({ release }: Site): Promise<void> {
  const [lost, next] = [release.pod(0), release.pod(2)]
  const claimId = async () => await kubectl(`get pvc data-${lost.name} -o jsonpath={.metadata.uid}`)
  const before = await claimId()
  lost.container!.signal('SIGSTOP')
  await kubectl(`delete pvc/data-${lost.name} pod/${lost.name} --wait=false`)
  await poll(() => lost.isDeleted)
  lost.container!.signal('SIGKILL')
  await release.replaced(lost)
  assert.notEqual(await claimId(), before)
  await poll(async () => await isEvicted(next))
  await release.replaced(next)
}

/** The brokers take a renewed certificate from their Secret without a restart. */
async function renew ({ release, security }: Site): Promise<void> {
  const pods = podsOf(release)
  await runPasted(`ringmq security renew security
    kubectl create secret generic mq-ringmq-security --from-file=security/broker --dry-run=client -o yaml |
      kubectl replace -f -`)
  const { serialNumber } = new X509Certificate(readFileSync(security.paths.brokerCert))
  for (const { hostName: host } of pods) {
    await poll(async () => {
      const socket = connect({ host, port: 9092, ca: security.ca })
      await once(socket, 'secureConnect')
      const served = socket.getPeerX509Certificate()!
      socket.destroy()
      return served.serialNumber === serialNumber
    })
  }
  assert.deepEqual(pods.flatMap(pod => pod.exitCodes), [])
}

/** A strict chart refuses a mistyped setting, so even a pod that is created afterwards does not get it. */
async function mistype ({ release }: Site): Promise<void> {
  const [deleted, ...others] = podsOf(release)
  await assert.rejects(release.apply('strict: true', [mistake]), /pre-upgrade hooks failed/)
  assert.match(release.kubelet.history.at(-1)!.log, /7dayz/)
  await kubectl(`delete pod ${deleted!.name}`)
  await release.replaced(deleted!)
  assert.deepEqual(others.flatMap(pod => pod.exitCodes), [])
}

/** Without that check, the rollout halts. Another broker survives a restart, and the manual's step repairs the rest. */
async function rollback ({ release, load }: Site): Promise<void> {
  const history: any[] = JSON.parse((await run('helm', 'history', 'mq', '--output=json')).stdout)
  const { revision } = history.find(({ status }) => status === 'deployed')
  await release.apply('', [mistake])
  await poll(() => release.pod(2).log.includes('7dayz'))
  const [restarted, broken] = [release.pod(0), release.pod(2)]
  restarted.container!.signal('SIGKILL')
  await poll(() => restarted.exitCodes.length === 1 && restarted.isReady)
  await load.goesOn()
  await runPasted(`REVISION=${revision}\n${commandsOf('When an upgrade fails')[0]}`)
  await release.replaced(broken)
  assert.equal(release.pod(0), restarted, 'the rollback leaves the other pods alone')
}

const podsOf = (release: Release): Pod[] => [0, 1, 2].map(index => release.pod(index))

async function isEvicted ({ name }: Pod): Promise<boolean> {
  const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }
  const { status, body } = await call('POST', `namespaces/default/pods/${name}/eviction`, eviction)
  assert(status === 201 || status === 429, body.message)
  return status === 201
}

async function statusOf ({ release, security }: Site): Promise<ClusterStatus> {
  return await security.getJson({ address: `${release.pod(0).hostName}:9092` }, '/cluster/status') as ClusterStatus
}

async function untilStatus (site: Site, holds: (status: ClusterStatus) => boolean): Promise<void> {
  await poll(async () => holds(await statusOf(site)), String(holds))
}
