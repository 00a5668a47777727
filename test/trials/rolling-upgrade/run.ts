/**
 * Upgrades three brokers of the last release one at a time, while its SDK sends messages and transactions, and works on
 * a share group and jobs. Before the last broker, the other two go back to the release, one of them after a kill, and
 * are upgraded again. The same SDK then goes on with the new brokers. No call may fail, nothing acknowledged may be
 * missing, and each restarted broker must be in sync within 30 s.
 *
 * `npm run trial rolling-upgrade -- [--pause-ms 20]`
 */
import { parseArgs } from 'node:util'
import tap from 'tap'
import { projectRoot } from '../../support/folders.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import type { ClusterStatus } from '../../../src/net/gateway/cluster-status.ts'
import { sleep } from '../../support/cluster-client.ts'
import { prepareCluster, startAll, untilHealthy } from '../security/stage.ts'
import { openRelease } from '../last-release.ts'
import { importPackage } from '../../compat/kit/installation.ts'
import { Load } from './load.ts'

const { values } = parseArgs({ options: { 'pause-ms': { type: 'string', default: '20' } } })
const inSyncMsMax = 30_000
/** How long a broker stays down, so that it has something to copy. */
const awayMs = 2000

const timeout = 900_000
tap.setTimeout(timeout)
await tap.test('a rolling upgrade', { timeout }, async t => {
  const release = openRelease()
  const roots = { old: release.root, new: projectRoot }
  type Version = keyof typeof roots
  const versions: Version[] = ['old', 'old', 'old']
  const cluster = await prepareCluster(t, 3, {
    flags: ['--threads', '1', '--jobs-port', '0'],
    each: index => ({ root: roots[versions[index]!] })
  })
  const statusOf = async (address: string) =>
    await (await fetch(`http://${address}/cluster/status`)).json() as ClusterStatus
  const load = new Load(await importPackage(release.root), cluster.addresses, Number(values['pause-ms']))

  async function restart (index: number, version: Version, how: 'stop' | 'kill' = 'stop'): Promise<void> {
    const { name, address, process: before } = cluster.nodes[index]!
    if (how === 'kill') await cluster.kill(index)
    else t.equal((await cluster.stop(index)).exit.code, 0, `${name} stops cleanly`)
    t.notMatch(before!.output, 'actor crashed', 'none of its actors has crashed')
    await sleep(awayMs)
    versions[index] = version
    const beganMs = performance.now()
    const elapsed = (): string => `${((performance.now() - beganMs) / 1000).toFixed(1)} s`
    await cluster.start(index)
    const started = elapsed()
    // The in-sync set alone could still date from before the stop.
    await cluster.eventually(
      `${name} is ready`,
      4 * inSyncMsMax,
      async () => (await fetch(`http://${address}/ready`)).ok
    )
    await untilHealthy(cluster, statusOf)
    const tookMs = performance.now() - beganMs
    t.ok(tookMs <= inSyncMsMax, `${name} is in sync as ${version} after ${elapsed()}; it served after ${started}`)
    await load.goesOn()
  }

  try {
    await startAll(cluster)
    await untilHealthy(cluster, statusOf, release.level)
    await load.start()
    await load.goesOn()
    await untilHealthy(cluster, statusOf)
    await restart(0, 'new')
    await restart(1, 'new')
    // The leaders of the new version now replicate to a restarted broker of the release.
    await restart(2, 'old')
    t.equal((await statusOf(cluster.addresses[0]!)).featureLevel, release.level, 'the level waits for the last broker')
    await restart(1, 'old', 'kill')
    await restart(0, 'old')
    for (const index of [0, 1, 2]) await restart(index, 'new')
    await untilHealthy(cluster, statusOf, featureRange.max)
    await load.goesOn()
    await load.check(t)
    t.notMatch(cluster.nodes.map(({ process }) => process!.output).join(), 'actor crashed', 'no actor has crashed')
  } catch (error) {
    throw cluster.withLogs(error)
  } finally {
    await load.close()
  }
})
