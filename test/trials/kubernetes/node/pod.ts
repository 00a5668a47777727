/** Runs a pod as a kubelet does: it starts the container, probes it at the manifest's intervals, and restarts it. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { formatAddress } from '../../../../src/base/address.ts'
import { Container, type ContainerSpec } from './container.ts'
import type { Image } from './image.ts'
import { type Family, PodNetwork } from './network.ts'
import { expand, type Volumes } from './volumes.ts'

type Probe = 'startupProbe' | 'livenessProbe' | 'readinessProbe'
const backOffSeconds = { first: 10, max: 300 }

export class Pod {
  readonly manifest: any
  readonly name: string
  readonly hostName: string
  readonly address: string
  readonly exitCodes: number[] = []
  phase: 'Pending' | 'Running' | 'Succeeded' | 'Failed' = 'Pending'
  /** The present run, or the last one. */
  container: Container | undefined
  readonly #spec: any
  readonly #folder: string
  readonly #network: PodNetwork
  readonly #deletion = new AbortController()
  readonly #ended: Promise<void>
  #readyContainer: Container | undefined

  /** Starts the pod, whose volumes must be complete. */
  constructor (manifest: any, volumes: Volumes, image: Image, nodeFolder: string, family: Family = 4) {
    const { metadata: { name, namespace }, spec: { containers, initContainers = [], subdomain } } = manifest
    assert.equal(containers.length + initContainers.length, 1, 'the node runs only pods with one container')
    this.manifest = manifest
    this.name = name
    this.hostName = subdomain ? `${name}.${subdomain}.${namespace}.svc.cluster.local` : name
    this.#spec = containers[0]
    this.#folder = mkdtempSync(join(nodeFolder, `${name}-`))
    this.#network = new PodNetwork(join(this.#folder, 'network'), family)
    this.address = this.#network.address
    this.#ended = this.#run(this.#prepare(volumes, image))
  }

  get isReady (): boolean {
    return this.#readyContainer?.isRunning === true && !this.isDeleted
  }

  get isDeleted (): boolean {
    return this.#deletion.signal.aborted
  }

  get log (): string {
    return readFileSync(join(this.#folder, 'log'), 'utf8')
  }

  portOf (port: string | number): number {
    return this.#spec.ports.find(({ name }: any) => name === port)?.containerPort ?? port
  }

  /** Tries a probe once. */
  async passes (probe: Probe): Promise<boolean> {
    const { exec, httpGet, tcpSocket, timeoutSeconds = 1 } = this.#spec[probe]
    if (exec) return await this.container!.exec(exec.command, 1000 * timeoutSeconds).then(() => true, () => false)
    const target = { host: this.address, port: this.portOf((httpGet ?? tcpSocket).port) }
    const signal = AbortSignal.timeout(1000 * timeoutSeconds)
    if (httpGet) {
      return await fetch(`http://${formatAddress(target)}${httpGet.path}`, { signal, headers: { connection: 'close' } })
        .then(({ ok }) => ok, () => false)
    }
    const socket = connect(target)
    return await once(socket, 'connect', { signal }).then(() => true, () => false).finally(() => socket.destroy())
  }

  /** Stops the container within its grace period, and gives up the address. */
  async delete (): Promise<void> {
    this.#deletion.abort()
    await this.container?.stop(this.#graceSeconds)
    await this.#ended
  }

  get #graceSeconds (): number {
    return this.manifest.spec.terminationGracePeriodSeconds ?? 30
  }

  #prepare (volumes: Volumes, image: Image): ContainerSpec {
    const { metadata: { namespace }, spec: { securityContext: user } } = this.manifest
    const { command = image.entrypoint, args = [], volumeMounts = [] } = this.#spec
    const [root, logFile] = [join(this.#folder, 'root'), join(this.#folder, 'log')]
    const mounts = image.unpack(root)
    for (const { name, mountPath, readOnly } of volumeMounts) {
      mkdirSync(join(root, mountPath), { recursive: true })
      mounts.push({ from: volumes.folderOf(name), to: mountPath, isWritable: !readOnly })
    }
    const search = `search ${namespace}.svc.cluster.local svc.cluster.local cluster.local`
    writeFileSync(join(root, 'etc/resolv.conf'), `nameserver ${this.#network.gateway}\n${search}\noptions ndots:5\n`)
    writeFileSync(join(root, 'etc/hosts'), `127.0.0.1 localhost\n${this.address} ${this.hostName} ${this.name}\n`)
    writeFileSync(logFile, '')
    const variables = volumes.variablesOf(this.#spec)
    return {
      hostName: this.name,
      root,
      mounts,
      networkFile: this.#network.file,
      logFile,
      user,
      variables: { ...image.variables, ...variables },
      command: [...command, ...args].map(word => expand(word, variables))
    }
  }

  async #run (spec: ContainerSpec): Promise<void> {
    const { signal } = this.#deletion
    await this.#network.open()
    for (
      let seconds = 0;
      !signal.aborted;
      seconds = Math.min(2 * seconds || backOffSeconds.first, backOffSeconds.max)
    ) {
      this.container = new Container(spec)
      this.phase = 'Running'
      this.#supervise(this.container).catch(assert.ifError)
      this.exitCodes.push(await this.container.ended)
      if (this.manifest.spec.restartPolicy === 'Never') break
      await sleep(1000 * seconds, undefined, { signal }).catch(() => {})
    }
    await this.#network.close()
    this.phase = this.exitCodes.at(-1) === 0 ? 'Succeeded' : 'Failed'
  }

  async #supervise (container: Container): Promise<void> {
    const { value: hasStarted } = await this.#verdicts('startupProbe', container).next()
    if (!hasStarted) return await container.stop(this.#graceSeconds)
    await Promise.all([this.#watchLiveness(container), this.#watchReadiness(container)])
  }

  async #watchLiveness (container: Container): Promise<void> {
    for await (const isLive of this.#verdicts('livenessProbe', container)) {
      if (!isLive) await container.stop(this.#graceSeconds)
    }
  }

  async #watchReadiness (container: Container): Promise<void> {
    for await (const isReady of this.#verdicts('readinessProbe', container)) {
      this.#readyContainer = isReady ? container : undefined
    }
  }

  /** Yields each result that has come often enough in a row. A probe that the pod does not have passes. */
  async *#verdicts (probe: Probe, container: Container): AsyncGenerator<boolean, void> {
    if (this.#spec[probe] === undefined) return yield true
    const { periodSeconds = 10, successThreshold = 1, failureThreshold = 3 } = this.#spec[probe]
    for (let count = 0, last = false; container.isRunning;) {
      const period = sleep(1000 * periodSeconds)
      const result = await this.passes(probe)
      count = result === last ? count + 1 : 1
      last = result
      if (container.isRunning && count >= (result ? successThreshold : failureThreshold)) yield result
      await period
    }
  }
}
