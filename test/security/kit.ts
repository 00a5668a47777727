/** A folder as `ringmq security init` writes it, certificates from its CA, and brokers that use it. */
import { readFileSync } from 'node:fs'
import { get } from 'node:https'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import { Authority, dayMs, type Identity } from '../../src/cli/security/authority.ts'
import { replaceFiles } from '../../src/cli/secret-files.ts'
import { initSecurity, securityPaths } from '../../src/cli/security/security-folder.ts'
import type { Broker, BrokerOptions } from '../../src/index.ts'
import { Brokers, type ClusterOptions } from '../support/brokers.ts'
import { openBroker, type Teardowns, temporaryFolder } from '../broker/kit.ts'

export class SecurityFolder {
  readonly dir: string
  readonly paths: ReturnType<typeof securityPaths>
  /** The CA's certificate as PEM text. */
  readonly ca: string
  readonly adminPassword: string
  readonly authority: Authority

  /** @param dir  a folder that `initSecurity` has written */
  constructor (dir: string) {
    this.dir = dir
    this.paths = securityPaths(dir)
    this.ca = readFileSync(this.paths.ca, 'utf8')
    this.adminPassword = readFileSync(this.paths.adminPassword, 'utf8').trim()
    this.authority = new Authority({ cert: this.ca, key: readFileSync(this.paths.caKey, 'utf8') })
  }

  /** The options of the SDK for a user, by default the administrator. */
  login (username = 'admin', password = this.adminPassword) {
    return { tls: { ca: this.ca }, sasl: { mechanism: 'SCRAM-SHA-256', username, password } } as const
  }

  brokerOptions (mode: 'off' | 'migrate' | 'on' = 'on'): BrokerOptions {
    return { securityMode: mode, securityDir: this.paths.brokerDir }
  }

  /** @param validMs  a few milliseconds below 0 give an expired certificate */
  async clientCertificate (commonName: string, validMs = dayMs): Promise<Identity> {
    return await this.authority.issue({ commonName, validMs })
  }

  async serverCertificate (hosts: readonly string[] = ['localhost', '127.0.0.1'], validMs = dayMs): Promise<Identity> {
    return await this.authority.issue({ commonName: 'server', hosts, validMs })
  }

  replaceBrokerCertificate ({ cert, key }: Identity): void {
    replaceFiles([{ path: this.paths.brokerCert, text: cert }, { path: this.paths.brokerKey, text: key }])
  }

  /** Writes the brokers' revocation list with exactly these certificates. */
  async revoke (...identities: readonly Identity[]): Promise<void> {
    const text = await this.authority.revocationList(identities.map(({ cert }) => cert))
    replaceFiles([{ path: this.paths.crl, text }])
  }

  /** Requests a path over HTTPS as the administrator. */
  async getText ({ address }: Pick<Broker, 'address'>, path: string): Promise<string> {
    const options = { ca: this.ca, auth: `admin:${this.adminPassword}`, agent: false }
    return await new Promise((resolve, reject) => {
      get(`https://${address}${path}`, options, response => resolve(text(response))).on('error', reject)
    })
  }

  async getJson (broker: Pick<Broker, 'address'>, path: string): Promise<unknown> {
    return JSON.parse(await this.getText(broker, path))
  }
}

/** The brokers' certificate is valid for `hosts` and for loopback. Ask for the folder before a broker that uses it. */
export async function securityFolder (t: Teardowns, hosts: readonly string[] = ['127.0.0.1']): Promise<SecurityFolder> {
  const dir = await temporaryFolder(t)
  await initSecurity(dir, hosts)
  return new SecurityFolder(dir)
}

/** A broker in this process, with security on unless `options` say otherwise. */
export async function openSecuredBroker (t: Test, folder: SecurityFolder, options?: BrokerOptions): Promise<Broker> {
  return await openBroker(t, { ...folder.brokerOptions(), ...options })
}

/** Three such brokers, which see each other. */
export async function openSecuredCluster (t: Test, folder: SecurityFolder, options?: ClusterOptions): Promise<Brokers> {
  return await Brokers.three(t, { jobsPort: 0, ...folder.brokerOptions(), ...options }, folder.getJson.bind(folder))
}
