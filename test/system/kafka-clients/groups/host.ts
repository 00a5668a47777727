/**
 * A process with consumers of one client in one group. It takes the commands `open NAME MODE KEY=VALUE…` and
 * `close NAME`, so a deployment does not cost the start of a JVM. An error that reaches the application ends it.
 */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { projectRoot } from '../../../support/folders.ts'
import { startJava } from '../../stream-processors/java.ts'
import { classpathOf } from '../../stream-processors/libraries.ts'
import { Program } from '../../stream-processors/program.ts'
import type { Rig } from '../../stream-processors/rig.ts'
import { buildGoPrograms, goProgram } from '../go.ts'
import { javaClasses } from '../java.ts'
import { javaSettings, librdkafkaSettings } from '../login-settings.ts'
import { type Login, loginVariable } from '../login.ts'
import { security } from '../platformatic.ts'
import { interpreter, preparePython } from '../python.ts'
import type { HistoryFile } from './history-file.ts'

export const clientNames = ['java', 'confluent-kafka', 'franz-go', 'platformatic'] as const
export type ClientName = typeof clientNames[number]
export type Protocol = 'classic' | 'consumer'
/**
 * How a share consumer acknowledges. The last three are explicit too: `confirming` waits for the broker's response,
 * `limited` fetches and polls five records at a time, and `renewing` also extends their locks while it works.
 */
export type ShareMode = 'implicit' | 'explicit' | 'confirming' | 'limited' | 'renewing'

interface HostOptions {
  readonly client: ClientName | 'sdk'
  /** The name of its log, and the prefix of its consumers' names. */
  readonly name: string
  /** The share consumers of Java and franz-go take several topics, separated by commas. */
  readonly topic: string
  readonly group: string
  readonly file: HistoryFile
  readonly login?: Login
  /** By default, those of the rig. */
  readonly brokers?: string
  /** The checkout that has the SDK; by default, this one. */
  readonly sdkRoot?: string
}

const sources = join(import.meta.dirname, '..')

export class Host {
  /** The open consumers, oldest first. */
  readonly consumers: string[] = []
  readonly #rig: Rig
  readonly #options: HostOptions
  readonly #program: Program
  #opened = 0

  private constructor (rig: Rig, options: HostOptions, program: Program) {
    this.#rig = rig
    this.#options = options
    this.#program = program
  }

  /** Installs and compiles what the hosts of these clients need. */
  static async prepare (clients: readonly ClientName[]): Promise<void> {
    if (clients.includes('java')) await Promise.all([javaClasses(), classpathOf('ecosystem')])
    if (clients.includes('franz-go')) await buildGoPrograms()
    if (clients.includes('confluent-kafka')) await preparePython()
  }

  static async start (rig: Rig, options: HostOptions): Promise<Host> {
    return new Host(rig, options, await startProgram(rig, options))
  }

  /**
   * Starts a consumer and returns its name.
   * @param settings  for Java, confluent-kafka and the SDK; with `transactional.id`, it copies records to TOPIC-copies
   */
  open (mode: Protocol | ShareMode, settings: Readonly<Record<string, string>> = {}): string {
    const name = `${this.#options.name}.${++this.#opened}`
    this.consumers.push(name)
    this.#program.tell(['open', name, mode, ...Object.entries(settings).map(pair => pair.join('='))].join(' '))
    return name
  }

  /** Closes the oldest consumers, by default all. */
  async close (count = this.consumers.length): Promise<void> {
    await Promise.all(
      this.consumers.splice(0, count).map(async name => {
        this.#program.tell(`close ${name}`)
        await this.#rig.eventually(() => assert.ok(this.#options.file.closed.has(name), `${name} has not closed`))
      })
    )
  }

  /** Kills the process, and starts one without consumers. */
  async kill (): Promise<void> {
    await this.#program.restart('SIGKILL')
    for (const name of this.consumers.splice(0)) this.#options.file.append(name, 'killed')
  }
}

async function startProgram (rig: Rig, options: HostOptions): Promise<Program> {
  const { client, name, topic, group, file, login, brokers = rig.brokers, sdkRoot = projectRoot } = options
  const common = { 'bootstrap.servers': brokers, 'group.id': group }
  const start = (...command: string[]): Program =>
    new Program(rig, name, command, loginVariable(login), file.descriptor)
  switch (client) {
    case 'java': {
      const overrides = { ...common, ...login && javaSettings(login), topic }
      const classes = await javaClasses()
      return await startJava(rig, { name, main: 'Host', classes, overrides, history: file.descriptor })
    }
    case 'confluent-kafka': {
      const settings = { ...common, ...login && librdkafkaSettings(login) }
      return start(interpreter, join(sources, 'python', 'confluent_host.py'), JSON.stringify(settings), topic)
    }
    case 'franz-go':
      return start(goProgram('franz'), 'host', brokers, topic, group)
    case 'sdk':
      return start(process.execPath, join(sources, 'groups', 'sdk-host.ts'), sdkRoot, brokers, topic, group)
    case 'platformatic': {
      const options = { bootstrapBrokers: brokers.split(','), groupId: group, ...security(login) }
      return start(process.execPath, join(sources, 'groups', 'platformatic-host.mjs'), JSON.stringify(options), topic)
    }
  }
}
