/** The security of a rig: its CA and token issuer, its brokers' settings, its users, and its audit logs. */
import assert from 'node:assert/strict'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { initSecurity } from '../../../src/cli/security/security-folder.ts'
import { encodeFilter } from '../../../src/client/admin/acls.ts'
import type { Acl, AclOperation } from '../../../src/client/index.ts'
import { apis } from '../../../src/protocol/apis.ts'
import { RawClient } from '../../support/raw-client.ts'
import { type Login, type Mechanism, mechanisms } from '../kafka-clients/login.ts'
import type { ClusterOptions } from '../../support/cluster.ts'
import type { Network } from '../../support/network.ts'
import { SecurityFolder } from '../../security/kit.ts'
import { logIn } from '../../security/raw-login.ts'
import { TokenIssuer } from '../../security/token-issuer.ts'
import type { Rig } from './rig.ts'

export type Right = Omit<Acl, 'principal'>

export interface User {
  readonly principal: string
  readonly login: Login
}

export type AuditEvent = Readonly<
  Partial<Record<'outcome' | 'principal' | 'mechanism' | 'operation' | 'resource', string>>
>

/** Returns the rights for a resource, or for a prefix if the name ends with `*`. */
export function allow (resourceType: Acl['resourceType'], name: string, ...operations: AclOperation[]): Right[] {
  const resourceName = name.replace(/\*$/, '')
  const patternType = resourceName === name ? 'literal' : 'prefixed'
  return operations.map(operation => ({ operation, resourceType, resourceName, patternType }))
}

export class Security {
  readonly folder: SecurityFolder
  readonly issuer: TokenIssuer
  readonly #logDirs: readonly string[]
  readonly #stopIssuer: () => void

  private constructor (
    folder: SecurityFolder,
    issuer: TokenIssuer,
    logDirs: readonly string[],
    stopIssuer: () => void
  ) {
    this.folder = folder
    this.issuer = issuer
    this.#logDirs = logDirs
    this.#stopIssuer = stopIssuer
  }

  static async open (root: string, { places }: Network): Promise<Security> {
    const dir = join(root, 'security')
    await initSecurity(dir, places.map(({ host, clientPort }) => `${host}:${clientPort}`))
    const folder = new SecurityFolder(dir)
    const logDirs = places.map((_, index) => join(root, `logs-${index + 1}`))
    const stops: Array<() => void> = []
    const issuer = await TokenIssuer.start({ teardown: stop => stops.push(stop) }, folder)
    return new Security(folder, issuer, logDirs, stops[0]!)
  }

  [Symbol.dispose] (): void {
    this.#stopIssuer()
  }

  /** The options for brokers that require TLS and accept every mechanism. */
  get clusterOptions (): Pick<ClusterOptions, 'each' | 'connect'> {
    const env = {
      RINGMQ_SECURITY_MODE: 'on',
      RINGMQ_SECURITY_DIR: this.folder.paths.brokerDir,
      ...this.issuer.brokerVariables(),
      RINGMQ_LISTENERS: JSON.stringify([{ name: 'default', auth: mechanisms.map(name => name.toLowerCase()) }])
    }
    return {
      each: broker => ({ env: { ...env, RINGMQ_LOG_DIR: this.#logDirs[broker]! } }),
      connect: async address => await this.#connectAsAdmin(address)
    }
  }

  /** Creates a user that has only this mechanism and these rights, and waits until every broker knows both. */
  async addUser (rig: Rig, name: string, mechanism: Mechanism, rights: readonly Right[]): Promise<User> {
    const user = await this.#credentials(rig, name, mechanism)
    const { principal } = user
    await rig.client.admin().createAcls(rights.map(right => ({ principal, ...right })))
    // A broker applies the metadata log in order, so it also has the credentials and all earlier topics by then.
    for (const address of rig.cluster.addresses) {
      const client = await this.#connectAsAdmin(address)
      await rig.eventually(async () => {
        const { resources } = await client.call(apis.describeAcls, 3, encodeFilter({ principal }))
        assert.equal(resources.flatMap(({ acls }) => acls).length, rights.length)
      }).finally(() => client.close())
    }
    return user
  }

  /** Returns the events that the brokers have written so far. */
  async auditEvents (): Promise<AuditEvent[]> {
    const logs = await Promise.all(this.#logDirs.map(async dir => await readFile(join(dir, 'audit.log'), 'utf8')))
    // The last line may be incomplete.
    return logs.flatMap(log => log.split('\n').slice(0, -1)).map(line => JSON.parse(line) as AuditEvent)
  }

  /** Returns the distinct denials in the audit logs, each as `PRINCIPAL OPERATION RESOURCE`. */
  async denials (): Promise<string[]> {
    const denied = (await this.auditEvents()).filter(({ outcome }) => outcome === 'denied')
    return [...new Set(denied.map(({ principal, operation, resource }) => `${principal} ${operation} ${resource}`))]
      .sort()
  }

  async #credentials (rig: Rig, name: string, mechanism: Mechanism): Promise<User> {
    const folder = join(rig.folder, 'users', name)
    await mkdir(folder, { recursive: true })
    const files = { caFile: this.folder.paths.ca, folder }
    if (mechanism === 'certificate') {
      const { cert, key } = await this.folder.clientCertificate(name)
      const [certFile, keyFile] = [join(folder, 'cert.pem'), join(folder, 'key.pem')]
      await Promise.all([writeFile(certFile, cert), writeFile(keyFile, key)])
      return { principal: `User:CN=${name}`, login: { mechanism, certFile, keyFile, ...files } }
    }
    if (mechanism === 'OAUTHBEARER') {
      const token = await this.issuer.token(name)
      const login = { mechanism, token, ...this.issuer.register(name, token), ...files }
      return { principal: `User:oauth:${name}`, login }
    }
    // SCRAM escapes the comma and the equals sign in names, but must not do so in passwords.
    const password = `secret, of=${name}`
    const stored = mechanism === 'PLAIN' ? 'SCRAM-SHA-256' : mechanism
    await rig.client.admin().setUser(name, { password, mechanisms: [stored], disconnect: false })
    return { principal: `User:${name}`, login: { mechanism, username: name, password, ...files } }
  }

  async #connectAsAdmin (address: string): Promise<RawClient> {
    const { ca, adminPassword } = this.folder
    const client = await RawClient.connectTls(address, { ca })
    await logIn(client, 'SCRAM-SHA-256', 'admin', adminPassword)
    return client
  }
}
