/** Gives Services their names, and forwards their cluster addresses and node ports to pods, in place of kube-proxy. */
import { connect, createServer, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import type { Objects } from './objects.ts'
import type { Pod } from './pod.ts'

export class Services {
  readonly #objects: Objects
  readonly #pods: () => Pod[]
  /** The latest Service of each address that has a listener. */
  readonly #routes = new Map<string, { service: any, targetPort: string | number }>()
  #connections = 0

  constructor (objects: Objects, pods: () => Pod[]) {
    this.#objects = objects
    this.#pods = pods
  }

  addressesOf (name: string): string[] {
    return this.#objects.all('Service').flatMap(service => {
      const { metadata, spec: { clusterIP } } = service
      const domain = `${metadata.name}.${metadata.namespace}.svc.cluster.local`
      if (clusterIP !== 'None') return name === domain ? [clusterIP] : []
      return this.#endpointsOf(service)
        .filter(pod => name === domain || (name === pod.hostName && name.endsWith(`.${domain}`)))
        .map(pod => pod.address)
    })
  }

  /** Opens the ports of new Services. */
  sync (): void {
    for (const service of this.#objects.all('Service')) {
      const { clusterIP, selector, ports } = service.spec
      if (clusterIP === 'None' || selector === undefined) continue
      for (const { port, nodePort, targetPort } of ports) {
        for (const [host, number] of [[clusterIP, port], ...nodePort ? [['127.0.0.1', nodePort]] : []]) {
          const address = `${host}:${number}`
          if (!this.#routes.has(address)) createServer(client => this.#forward(client, address)).listen(number, host)
          this.#routes.set(address, { service, targetPort })
        }
      }
    }
  }

  #forward (client: Socket, address: string): void {
    const { service, targetPort } = this.#routes.get(address)!
    const pods = this.#endpointsOf(service)
    const pod = pods[this.#connections++ % pods.length]
    if (pod === undefined) client.resetAndDestroy()
    else pipeline(client, connect(pod.portOf(targetPort), pod.address), client, () => client.destroy())
  }

  #endpointsOf ({ metadata: { namespace }, spec: { selector, publishNotReadyAddresses } }: any): Pod[] {
    return this.#pods().filter(({ manifest: { metadata }, isReady }) =>
      metadata.namespace === namespace && (isReady || publishNotReadyAddresses) &&
      Object.entries(selector).every(([label, value]) => metadata.labels[label] === value)
    )
  }
}
