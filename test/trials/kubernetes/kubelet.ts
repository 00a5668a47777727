/** Takes the API server's pods to one node, runs them, and reports their state, on which the controllers act. */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { call, watch } from './control-plane.ts'
import { serveNames } from './node/dns.ts'
import type { Image } from './node/image.ts'
import { enableIpv6, type Family, nodeAddress } from './node/network.ts'
import { Objects } from './node/objects.ts'
import { Pod } from './node/pod.ts'
import { Services } from './node/services.ts'
import { Volumes } from './node/volumes.ts'

const syncMs = 250

export class Kubelet {
  /** Every pod that has run, in the order of their starts. */
  readonly history: Pod[] = []
  readonly #folder = process.cwd()
  readonly #objects = new Objects()
  readonly #services = new Services(this.#objects, () => this.history.filter(({ phase }) => phase === 'Running'))
  readonly #imageOf: (name: string) => Image
  #family: Family = 4

  constructor (imageOf: (name: string) => Image) {
    this.#imageOf = imageOf
  }

  /** The kubelet runs until the process ends, and any error in it ends the process. */
  async start (): Promise<void> {
    await serveNames(nodeAddress[4], name => this.#services.addressesOf(name))
    const known = new Set<string>()
    for (const kind of ['ConfigMap', 'Secret', 'PersistentVolumeClaim', 'Service', 'Pod']) {
      watch(kind, objects => {
        this.#objects.set(kind, objects)
        this.#services.sync()
        for (const manifest of this.#objects.all('Pod').filter(({ metadata }) => !known.has(metadata.uid))) {
          known.add(manifest.metadata.uid)
          this.#run(manifest).catch(assert.ifError)
        }
      }).catch(assert.ifError)
    }
  }

  /** Pods that start during `work` get only an IPv6 address. Call it once. */
  async withIpv6 (work: () => Promise<void>): Promise<void> {
    await enableIpv6()
    await serveNames(nodeAddress[6], name => this.#services.addressesOf(name))
    this.#family = 6
    await work()
    this.#family = 4
  }

  async #run (manifest: any): Promise<void> {
    const { name, namespace, uid, labels } = manifest.metadata
    const path = `namespaces/${namespace}/pods/${name}`
    const isWanted = () =>
      this.#objects.all('Pod').some(({ metadata }) => metadata.uid === uid && !metadata.deletionTimestamp)
    // There are no nodes from which Kubernetes could copy this label.
    labels['topology.kubernetes.io/zone'] = `zone-${labels['apps.kubernetes.io/pod-index'] ?? 0}`
    const volumes = new Volumes(manifest, this.#objects, this.#folder)
    while (isWanted() && !volumes.sync()) await sleep(syncMs)
    // The API server deletes an unbound pod by itself.
    if (
      !isWanted() || !await change('POST', `${path}/binding`, { metadata: { name, uid }, target: { name: 'node' } })
    ) return
    const pod = new Pod(manifest, volumes, this.#imageOf(manifest.spec.containers[0].image), this.#folder, this.#family)
    this.history.push(pod)

    let reported = ''
    async function report (): Promise<void> {
      const { phase, isReady, address: podIP } = pod
      if (reported === `${phase} ${isReady}`) return
      reported = `${phase} ${isReady}`
      const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False', lastTransitionTime: new Date() }]
      await change('PATCH', `${path}/status`, { metadata: { uid }, status: { phase, podIP, conditions } })
    }

    for (; isWanted(); await sleep(syncMs)) {
      volumes.sync()
      await report()
    }
    await Promise.all([pod.delete(), report()])
    await report()
    await change('DELETE', path, { gracePeriodSeconds: 0, preconditions: { uid } })
  }
}

/** Returns false if the pod is gone, or another one has its name. */
async function change (method: string, path: string, body: object): Promise<boolean> {
  const { status, body: { message } } = await call(method, path, body)
  assert(status < 300 || status === 404 || status === 409 || /metadata\.uid/.test(message), message)
  return status < 300
}
