/**
 * Runs what a container of Compose would run as a plain process, with its variables, on a network host of its own.
 * Mounted paths are replaced by folders of the test, and published ports by proxies. Use it only inside namespaces.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { projectRoot } from '../../support/folders.ts'
import { runProgram, Server } from '../../support/process-stats.ts'
import { startCommand } from '../../support/start-command.ts'
import { formatAddress } from '../../../src/base/address.ts'
import type { NamespaceNetwork } from '../../support/namespaces.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { run } from './tools.ts'

export interface ContainerSpec {
  /** The names that resolve to its address. */
  readonly hostNames: readonly string[]
  readonly env: Readonly<Record<string, string>>
  /** The paths of its volumes. */
  readonly mounts: readonly string[]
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

  constructor (spec: ContainerSpec, root: string, network: NamespaceNetwork, index: number) {
    this.#spec = spec
    this.#root = join(root, String(index))
    this.#wrapper = network.wrapper(index)
    this.#address = network.places[index]!.host
    for (const folder of spec.mounts) mkdirSync(this.#withMounts(folder), { recursive: true })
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
    const logFile = join(dirname(this.#root), `${this.#address}.log`)
    this.#server = await Server.start({ name: this.#spec.hostNames[0]!, ...this.#process(), logFile }, async () => {
      await new Promise(resolve => setTimeout(resolve, 200))
      return await this.isReady()
    }, 180_000)
  }

  /** Runs the command of a probe beside the container's process, and returns whether it succeeded. */
  async passes ([program, ...words]: readonly string[]): Promise<boolean> {
    const [command, ...args] = [...this.#wrapper, program === 'node' ? process.execPath : program!, ...words]
    return await runProgram(command!, args, { withinMs: 60_000 }).then(() => true, () => false)
  }

  async isReady (): Promise<boolean> {
    const { port, pathname } = new URL(this.#spec.probe)
    return (await fetch(`http://${formatAddress({ host: this.#address, port: Number(port) })}${pathname}`)).ok
  }

  async stop (): Promise<void> {
    await this.#server?.stop('SIGTERM', 90_000)
  }

  #process (): { command: string, args: string[], env: Record<string, string> } {
    const { env } = this.#spec
    const [command, ...words] = [...this.#wrapper, ...ringmq, ...imageArgs]
    const variables = Object.entries<string>({ ...imageEnv, ...env })
    return {
      command: command!,
      args: words,
      env: Object.fromEntries(variables.map(([name, value]) => [name, this.#withMounts(value)]))
    }
  }

  #withMounts (text: string): string {
    return this.#spec.mounts.includes(text) ? join(this.#root, text) : text
  }

  async #publish (): Promise<void> {
    for (const [port, target] of Object.entries(this.#spec.published)) {
      const listener = await new OutageProxy(target, this.#address).listen(Number(port))
      listener.unref()
    }
  }
}

/** Runs commands from the manual in a shell that knows `ringmq`. */
export async function runPasted (commands: string): Promise<void> {
  await run('bash', '-ec', `cli=("$@"); ringmq() { "\${cli[@]}" "$@"; }\n${commands}`, 'bash', ...ringmq)
}
