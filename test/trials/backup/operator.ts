/** Runs `ringmq backup` in processes of its own, as a user who has only the role `backup`. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import type { Store } from '../../../src/storage/objects/store.ts'
import { ringmq, startRingmq } from '../../cli/kit.ts'
import type { Rig } from '../../system/stream-processors/rig.ts'
import { allow } from '../../system/stream-processors/security.ts'
import { until } from '../../support/until.ts'

export interface StoreAccess {
  readonly url: string
  readonly env: Readonly<Record<string, string>>
}

/** The output of `backup create --json`. */
export interface Created {
  readonly id: string
  readonly bytes: number
  readonly uploadedBytes: number
  readonly pauseMs: number
}

export interface BackupRun {
  readonly isRunning: () => boolean
  /** Waits for the command's end. @throws if it fails */
  readonly result: () => Promise<Created>
  /** Sends SIGKILL, and returns whether the command was still running. */
  readonly kill: () => Promise<boolean>
}

/** Returns the output of a command. @throws if it fails */
export async function succeed (args: readonly string[], env: StoreAccess['env'] = {}): Promise<string> {
  const { code, stdout, stderr } = await ringmq(args, { env })
  assert.equal(code, 0, `ringmq ${args.slice(0, 2).join(' ')} ended with ${code}: ${stdout}${stderr}`)
  return String(stdout)
}

export class Operator {
  readonly #access: StoreAccess
  readonly #store: Store
  readonly #profile: string

  private constructor (access: StoreAccess, store: Store, profile: string) {
    this.#access = access
    this.#store = store
    this.#profile = profile
  }

  static async open (rig: Rig, { url, env }: StoreAccess): Promise<Operator> {
    const [username, password] = ['archivist', 'the password of the archivist']
    const { paths } = rig.security!.folder
    await rig.eventually(async () => await rig.client.admin().setUser(username, { password, disconnect: false }))
    await succeed(['acl', 'grant', '--user', username, '--role', 'backup', '--profile', paths.profile])
    // This waits until every broker knows a later user, and therefore the earlier one too.
    await rig.security!.addUser(rig, 'later', 'SCRAM-SHA-256', allow('Topic', 'later', 'Read'))
    const profile = join(rig.folder, `${username}.yaml`)
    const settings = { broker_addrs: rig.cluster.addresses, tls: { ca_file: paths.ca }, sasl: { username } }
    await writeFile(profile, JSON.stringify(settings))
    const store = await openStore(url, { create: true, env })
    rig.atEnd(async () => store.close())
    return new Operator({ url, env: { ...env, RINGMQ_PASSWORD: password } }, store, profile)
  }

  /** Starts a backup, and waits for its draft. An earlier fault would only meet a process that loads its modules. */
  async start (): Promise<BackupRun> {
    const { url, env } = this.#access
    const earlier = await this.#drafts()
    const command = startRingmq(['backup', 'create', '--store', url, '--profile', this.#profile, '--json'], { env })
    const { child } = command
    const closed = once(child, 'close')
    const isRunning = (): boolean => child.exitCode === null && child.signalCode === null
    const result = async (): Promise<Created> => {
      await closed
      assert.equal(child.exitCode, 0, `ringmq backup create ended with ${child.exitCode}: ${command.stderr()}`)
      return JSON.parse(await command.until(/}/)) as Created
    }
    await until(async () => !isRunning() || !(await this.#drafts()).isSubsetOf(earlier))
    return { isRunning, result, kill: async () => await command.end('SIGKILL') === null }
  }

  async #drafts (): Promise<Set<string>> {
    return new Set(await Array.fromAsync(this.#store.list('drafts/'), ({ name }) => name))
  }

  async verifyNewest (): Promise<void> {
    await succeed(['backup', 'verify', '--store', this.#access.url], this.#access.env)
  }
}
