/**
 * Runs what a container would run as a plain process: its arguments and variables, on a network host of its own.
 * Mounted paths are replaced by folders of the test, and published ports by proxies. Use it only inside namespaces.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { projectRoot } from '../../bench/harness.ts'
import { Server } from '../../bench/process-stats.ts'
import { startCommand } from '../../bench/start-command.ts'
import type { NamespaceNetwork } from '../cluster/namespaces.ts'

export interface ContainerSpec {
  /** The names that resolve to its address. */
  readonly hostNames: readonly string[]
  /** The arguments of `ringmq`; those of the image if omitted. */
  readonly args?: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The files of each mounted folder, by name. */
  readonly mounts: Readonly<Record<string, Readonly<Record<string, string>>>>
  /** The container's port for each port of localhost. */
  readonly published: Readonly<Record<number, number>>
  /** The URL of the readiness probe, with any host. */
  readonly probe: string
}

const dockerfile = readFileSync(join(projectRoot, 'Dockerfile'), 'utf8')
const imageEnv = Object.fromEntries(/^ENV (.*)/m.exec(dockerfile)![1]!.split(' ').map(pair => pair.split('=')))
const imageArgs = JSON.parse(/^CMD (.*)/m.exec(dockerfile)![1]!) as string[]

/** The words that run `ringmq` from the sources. */
export const ringmq = startCommand().slice(0, -1)

export class Container {
  readonly #spec: ContainerSpec
  readonly #root: string
  readonly #wrapper: readonly string[]
  readonly #address: string
  #server: Server | undefined

  private constructor (spec: ContainerSpec, root: string, network: NamespaceNetwork, index: number) {
    this.#spec = spec
    this.#root = join(root, String(index))
    this.#wrapper = network.wrapper(index)
    this.#address = network.places[index]!.host
    for (const [folder, files] of Object.entries(spec.mounts)) {
      mkdirSync(join(this.#root, folder), { recursive: true })
      for (const [name, text] of Object.entries(files)) {
        writeFileSync(join(this.#root, folder, name), this.#withMounts(text), { mode: 0o440 })
      }
    }
  }

  /** Starts all containers at once, and resolves when they are ready. */
  static async startAll (specs: readonly ContainerSpec[], root: string, network: NamespaceNetwork) {
    const containers = specs.map((spec, index) => new Container(spec, root, network, index))
    const hosts = join(root, 'hosts')
    const lines = containers.map(container => `${container.#address} ${container.#spec.hostNames.join(' ')}\n`)
    writeFileSync(hosts, ['127.0.0.1 localhost\n', ...lines].join(''))
    execFileSync('mount', ['--bind', hosts, '/etc/hosts'])
    await Promise.all(containers.flatMap(container => [container.#publish(), container.start()]))
    return containers
  }

  /** Resolves when the readiness probe passes. */
  async start (): Promise<void> {
    const { args = imageArgs, env, probe } = this.#spec
    const [command, ...words] = [...this.#wrapper, ...ringmq, ...args.map(word => this.#withMounts(word))]
    const variables = Object.entries<string>({ ...imageEnv, ...env })
    const url = Object.assign(new URL(probe), { hostname: this.#address })
    const logFile = join(dirname(this.#root), `${this.#address}.log`)
    this.#server = await Server.start({
      name: this.#spec.hostNames[0]!,
      command: command!,
      args: words,
      env: Object.fromEntries(variables.map(([name, value]) => [name, this.#withMounts(value)])),
      logFile
    }, async () => {
      await new Promise(resolve => setTimeout(resolve, 200))
      return (await fetch(url)).ok
    }, 180_000)
  }

  async stop (): Promise<void> {
    await this.#server?.stop('SIGTERM', 90_000)
  }

  #withMounts (text: string): string {
    const folders = Object.keys(this.#spec.mounts).join('|')
    return text.replace(new RegExp(`(?<=^|\\s)(${folders})\\b`, 'g'), folder => join(this.#root, folder))
  }

  async #publish (): Promise<void> {
    for (const [port, target] of Object.entries(this.#spec.published)) {
      const proxy = createServer(client => {
        const server = connect(target, this.#address)
        client.on('error', () => server.destroy()).pipe(server.on('error', () => client.destroy())).pipe(client)
      })
      await once(proxy.listen(Number(port), '127.0.0.1').unref(), 'listening')
    }
  }
}
