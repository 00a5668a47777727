/** The backups that a release wrote, for today's commands and brokers. */
import { mkdirSync } from 'node:fs'
import type { Test } from 'tap'
import { Site } from '../../backup/salvage/kit.ts'
import { SecurityFolder, securityFolder } from '../../security/kit.ts'
import { setDate } from './shifted-date.ts'
import type { Archive } from './archive.ts'
import type { Prefix } from './copies.ts'
import { type Clients, install } from './installation.ts'

export class Stores {
  /** It has the release's secrets, and new certificates. */
  readonly security: SecurityFolder
  /** The backup that followed each copy, in the store `backups`. `other` went to a store that is not kept. */
  readonly ids: Readonly<Record<Prefix, string>> & { readonly other?: string }
  readonly #archive: Archive

  private constructor (archive: Archive, security: SecurityFolder) {
    this.#archive = archive
    this.security = security
    this.ids = archive.readJson('backups')
  }

  /** TLS checks certificates against the real date, so this must run before a test moves the date. */
  static async open (t: Test, archive: Archive): Promise<Stores> {
    const { dir } = await securityFolder(t)
    archive.unpack('security', dir)
    return new Stores(archive, new SecurityFolder(dir))
  }

  async unpack (t: Test, name: string): Promise<Site> {
    const site = await Site.open(t)
    mkdirSync(site.store)
    this.#archive.unpack(name, site.store)
    return site
  }

  /** Backs up the cluster of the store `backups` once more. */
  async extend (t: Test, { options }: Clients): Promise<void> {
    const site = await this.unpack(t, 'backups')
    const run = async (line: string): Promise<any> => JSON.parse((await site.run(`${line} --json`)).stdout)
    const cluster = `--profile ${this.security.paths.profile} --broker ${options.brokers[0]} --timeout 2m`
    t.hasStrict(await run(`cluster status ${cluster}`), { lastBackup: { id: this.ids.late } })
    const { id, bytes, uploadedBytes } = await run(`backup create --keep 2 ${cluster}`)
    t.ok(uploadedBytes < bytes, "a new backup reuses the release's chunks")
    t.hasStrict(await run('backup list'), [{ id: this.ids.late }, { id }])
    await t.resolves(site.run(`backup verify ${id}`))
  }

  /** Restores a backup into one secured broker, a minute after it was written. */
  async restore (t: Test, { store }: Site, id: string, writtenAtMs: number): Promise<Clients> {
    const brokers = await install(t, 1, this.security)
    const date = setDate(writtenAtMs + 60_000)
    await brokers.start({ env: { ...date, RINGMQ_RESTORE_FROM: store, RINGMQ_RESTORE_BACKUP: id } })
    const clients = await brokers.connect()
    t.teardown(clients[Symbol.asyncDispose])
    return clients
  }
}
