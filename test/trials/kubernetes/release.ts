/** The Helm release `mq`. Kubernetes' controllers create its pods, and this class runs them in place of a kubelet. */
import assert from 'node:assert/strict'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { sectionsOf } from '../../system/docs/pages.ts'
import { until } from '../../support/until.ts'
import { Container, type ContainerSpec, type Hosts, runPasted } from '../../system/deploy/container.ts'
import { containerOf } from '../../system/deploy/pod.ts'
import { chart, run } from '../../system/deploy/tools.ts'
import { kubectl, list } from './control-plane.ts'

export class Release {
  brokers: Container[] = []
  /** The pods of the brokers, as the API server returned them. */
  pods: any[] = []
  readonly #hosts: Hosts

  /** @param hosts  one for each broker, and a last one for backups */
  constructor (hosts: Hosts) {
    this.#hosts = hosts
  }

  /** Installs or upgrades the release, and returns what Helm printed. @param settings  as for `--set` */
  async apply (values: string, ...settings: string[]): Promise<string> {
    // The manual's steps append to this file.
    writeFileSync('values.yaml', `${values.replace(/^ {4}/gm, '')}\n`)
    const flags = ['--values=values.yaml', ...settings.map(setting => `--set=${setting}`)]
    const { stdout, stderr } = await run('helm', 'upgrade', '--install', 'mq', chart, ...flags)
    assert.doesNotMatch(stderr, /warning/i)
    return stdout
  }

  /** Replaces all brokers with those of the present values, and resolves when they are ready. */
  async start (): Promise<void> {
    await this.#stop()
    const [{ spec: { replicas }, metadata: { generation } }] = await list('statefulsets')
    await kubectl(`wait statefulset/mq-ringmq --for=jsonpath={.status.observedGeneration}=${generation}`)
    await kubectl('delete pods --all --wait=false')
    await until(async () => (await list('pods')).length === replicas)
    // There are no nodes from which Kubernetes could copy this label.
    for (let index = 0; index < replicas; index++) {
      await kubectl(`label pod mq-ringmq-${index} topology.kubernetes.io/zone=zone-${index}`)
    }
    this.pods = await list('pods')
    this.brokers = await Container.startAll(await specsOf(this.pods), newFolder(), this.#hosts)
  }

  /** Runs the backup job `name` once it exists, and returns the backup's id. */
  async runBackup (name: string): Promise<string> {
    const pods = async () => await list(`pods --selector=job-name=${name}`)
    await until(async () => (await pods()).length === 1)
    const [pod] = await pods()
    const [spec] = await specsOf([pod])
    assert.deepEqual(spec!.hostNames, [], 'no Service sends clients to the pod of a backup')
    const output = await new Container(spec!, newFolder(), this.#hosts, this.#hosts.places.length - 1).complete()
    await kubectl(`patch pod ${pod.metadata.name} --subresource=status --patch={"status":{"phase":"Succeeded"}}`)
    await kubectl(`wait job/${name} --for=condition=complete`)
    return /\d{8}-\d{6}-\w+/.exec(output)![0]
  }

  /** Follows the manual's steps for a restore, and calls `check` when the brokers are ready after each. */
  async restore (id: string, check: () => Promise<void>): Promise<void> {
    const [install, upgrade, cleanUp] = commandsOf('Restore a backup') as [string, string, string]
    const claims = async () =>
      new Set((await list('pvc --selector=app.kubernetes.io/instance=mq')).map(({ metadata }) => metadata.uid))
    const oldClaims = await claims()
    await assert.rejects(runPasted(`ID=\n${install}`), /ID: parameter null or not set/)
    assert.equal((await list('statefulsets')).length, 1, 'without an id, nothing is removed')
    for (const commands of [install, upgrade]) {
      await this.#stop()
      await runPasted(`ID=${id}\n${commands}`)
      await this.start()
      await check()
    }
    const allClaims = await claims()
    assert(oldClaims.isSubsetOf(allClaims), 'the old volumes are kept')
    const [newId] = await Promise.all([this.runBackup('restored'), runPasted(cleanUp)])
    assert.notEqual(newId, id)
    assert.deepEqual(await claims(), allClaims.difference(oldClaims))
    await kubectl('delete jobs --all --cascade=foreground')
  }

  /** Removes the release and the volumes of its brokers. */
  async destroy (): Promise<void> {
    await this.#stop()
    await run('helm', 'uninstall', 'mq')
    await kubectl('delete pvc --selector app.kubernetes.io/name=ringmq,app.kubernetes.io/instance=mq')
  }

  async #stop (): Promise<void> {
    await Promise.all(this.brokers.map(async broker => await broker.stop()))
  }
}

export const commandsOf = (section: string): string[] =>
  sectionsOf('docs/operations/kubernetes.md').find(({ heading }) => heading === section)!.blocks.map(({ code }) =>
    code.replaceAll('deploy/helm/ringmq', `'${chart}'`)
  )

const newFolder = (): string => resolve(mkdtempSync('pods-'))

async function specsOf (pods: readonly any[]): Promise<ContainerSpec[]> {
  const objects = await list('configmaps,secrets,services,pvc')
  return pods.map(pod => containerOf(pod, objects, resolve('claims')))
}
