/**
 * A user's project with the packed package in it. It lies outside the checkout, so that it cannot find the checkout's
 * packages, and has a copy of each file in `workload`.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join, resolve } from 'node:path'
import type { Test } from 'tap'
import { useCurrentBuild } from '../../../scripts/build/current.mjs'
import { follow, type Running } from '../../cli/kit.ts'
import { environment, npm, root, run } from '../package/kit.ts'

/** A program and its arguments. `node` is the Node.js of the tests. */
export type Command = readonly string[]
export type Variables = Readonly<Record<string, string>>

export interface BrokerProcess extends Running {
  readonly address: string
}

/** The `ringmq` command's file in a project. */
export const cli = 'node_modules/ringmq/dist/cli/main.js'

const commandMsMax = 30 * 60_000
const variables = {
  ...environment,
  PATH: dirname(process.execPath) + delimiter + process.env.PATH,
  NO_COLOR: '1',
  DO_NOT_TRACK: '1',
  DENO_NO_UPDATE_CHECK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  YARN_ENABLE_TELEMETRY: '0',
  npm_config_update_notifier: 'false'
}

const scratch = mkdtempSync(join(tmpdir(), 'ringmq-platforms-'))
process.on('exit', () => rmSync(scratch, { recursive: true, force: true, maxRetries: 3 }))
let packed: Promise<string> | undefined
let plain: Promise<Project> | undefined

/** Builds and packs the checkout at the first call. @returns the path of the package's file */
export async function packageFile (): Promise<string> {
  return process.env.PACKAGE_FILE === undefined ? await (packed ??= pack()) : resolve(process.env.PACKAGE_FILE)
}

async function pack (): Promise<string> {
  useCurrentBuild()
  const output = await npm(root, 'pack', '--ignore-scripts', '--pack-destination', scratch)
  return join(scratch, output.trim().split('\n').at(-1)!)
}

export class Project {
  readonly folder = mkdtempSync(join(scratch, 'app-'))

  /** Makes a project in which nothing is installed. */
  constructor () {
    cpSync(join(import.meta.dirname, 'workload'), this.folder, { recursive: true })
    this.write('package.json', '{ "name": "app", "private": true }')
  }

  /**
   * Makes a project that has RingMQ installed.
   * @param args  further packages, with exact versions, and flags for `npm install`. Projects without any share the
   *   files of one installation through hard links, so do not change those files.
   */
  static async install (...args: string[]): Promise<Project> {
    const project = new Project()
    if (args.length > 0) await npm(project.folder, 'install', '--ignore-scripts', await packageFile(), ...args)
    else {
      // With this flag, npm does not look up the optional peers, which it would not install anyway.
      const { folder } = await (plain ??= Project.install('--legacy-peer-deps'))
      await run('cp', ['-al', join(folder, 'node_modules'), project.folder])
      cpSync(join(folder, 'package.json'), project.path('package.json'))
    }
    return project
  }

  path (name: string): string {
    return join(this.folder, name)
  }

  write (name: string, text: string): void {
    mkdirSync(dirname(this.path(name)), { recursive: true })
    writeFileSync(this.path(name), text)
  }

  /** Runs a command to its end. @returns its exit code, and both of its output streams */
  async run (command: Command, env?: Variables): Promise<{ code: number | null, output: string }> {
    const child = this.#spawn(command, env)
    child.stdin!.end()
    let output = ''
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        output += text
      })
    }
    const [code] = await once(child, 'close') as [number | null]
    return { code, output }
  }

  /** Runs a command to its end. @returns its output @throws if it fails */
  async output (command: Command, env?: Variables): Promise<string> {
    const { code, output } = await this.run(command, env)
    if (code !== 0) throw new Error(`${command.join(' ')} ended with ${code}:\n${output}`)
    return output
  }

  /** Starts a command, which is killed at the end of the test if it still runs. */
  start (t: Test, command: Command, env?: Variables): Running {
    const running = follow(this.#spawn(command, env))
    t.teardown(async () => await running.end('SIGKILL'))
    return running
  }

  /** Starts `ringmq broker` with one thread, a free port and the folder `data`, unless `flags` say otherwise. */
  async startBroker (
    t: Test,
    { ringmq = ['node', cli], flags = [], env = {} }: { ringmq?: Command, flags?: Command, env?: Variables } = {}
  ): Promise<BrokerProcess> {
    const defaults = ['--bind-port', '0', '--jobs-port', '0', '--threads', '1']
    const broker = this.start(t, [...ringmq, 'broker', ...defaults, ...flags], env)
    const ready = /is ready on (\S+:\d+)\s/
    return { ...broker, address: ready.exec(await broker.until(ready))![1]! }
  }

  #spawn ([program, ...args]: Command, env: Variables = {}): ChildProcess {
    return spawn(program!, args, { cwd: this.folder, env: { ...variables, ...env }, timeout: commandMsMax })
  }
}
