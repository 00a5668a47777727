/**
 * `npm run trial kubernetes -- [PART...] [--steps A,B]` installs the chart in a real API server. Its controllers drive
 * the rollouts by the probes that a stand-in for the kubelet reports. Each pod has its own user, mounts, address and
 * process 1, in namespaces of this run.
 *
 * The parts are `rollouts`, `values`, `probes`, `bucket` and `claim`. The steps of `rollouts` are `upgrade`, `resize`,
 * `evict`, `volume`, `renew`, `mistype` and `rollback`. All run by default.
 *
 * It needs the Helm and SeaweedFS that `.ci/run` installs, and takes Kubernetes and etcd from conda-forge. A failed run
 * leaves the logs of the servers and pods in the folder that it prints first.
 *
 * These parts are imitated:
 * - All pods are bound to one node, so the scheduler, affinity and the timing of the CronJob are not tested.
 * - The image is the build with the Dockerfile's variables and entry point, and the host's Node.js and `/usr`. There is
 *   no seccomp, and no limit on CPU or memory.
 * - A claim is a folder. Secrets and ConfigMaps change by an exchange of links, without a kubelet's delay.
 * - The name server is the trial's own, and caches for five seconds. Services and node ports are TCP proxies.
 *
 * The brokers have one thread and an election timeout of two seconds, and the client has a timeout of a minute.
 */
import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { version } from '../../../src/base/package-version.ts'
import { projectRoot } from '../../support/folders.ts'
import { openRelease } from '../last-release.ts'
import { bucket, claim, probes, values } from './cases.ts'
import { installKubernetes, kubectl, startControlPlane } from './control-plane.ts'
import { Kubelet } from './kubelet.ts'
import { Image } from './node/image.ts'
import { enterNode } from './node/network.ts'
import { Release } from './release.ts'
import { rollouts, steps } from './rollouts.ts'

const { positionals, values: flags } = parseArgs({ allowPositionals: true, options: { steps: { type: 'string' } } })
const chosenSteps = flags.steps?.split(',') ?? Object.keys(steps)
const parts: Record<string, (release: Release) => Promise<void>> = {
  rollouts: async release => await rollouts(release, chosenSteps),
  values: async release => await release.kubelet.withIpv6(async () => await values(release)),
  probes,
  bucket,
  claim
}
const chosen = positionals.length > 0 ? positionals : Object.keys(parts)
assert(chosen.every(name => name in parts), `the parts are ${Object.keys(parts).join(', ')}`)
assert(chosenSteps.every(name => name in steps), `the steps are ${Object.keys(steps).join(', ')}`)

await installKubernetes()
const [present, released] = [new Image(projectRoot), new Image(openRelease().root)]
await enterNode()
const root = process.cwd()
await startControlPlane()
console.log((await kubectl('version')).trim())
const kubelet = new Kubelet(image => image.endsWith(`:${version}`) ? present : released)
await kubelet.start()
const release = new Release(kubelet)
for (const name of chosen) {
  process.chdir(mkdtempSync(join(root, `${name}-`)))
  await parts[name]!(release)
  await release.destroy()
  for (const pod of kubelet.history) {
    assert.doesNotMatch(pod.log, /assertion/i, `an assertion has failed in ${pod.name}`)
  }
  console.log(`${name}: passed`)
}
process.exit(0)
