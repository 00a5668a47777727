/** A broker process behind a gateway, on which each client has a network and quotas of its own. */
import type { Socket } from 'node:net'
import { RingMQ } from '../../../src/index.ts'
import type { Teardowns } from '../../broker/kit.ts'
import { serve } from '../../client/kit.ts'
import { OutageProxy } from '../../support/outage-proxy.ts'
import { BrokerProcess } from '../../support/broker-process.ts'
import { type SecurityFolder, securityFolder } from '../../security/kit.ts'

/** A request's client id follows its length, API key, version and correlation id, and a length of its own. */
const clientIdAt = 14
const tlsHandshake = 0x16

export class Site {
  address = ''
  /** The administrator, whose network always works. */
  observer!: RingMQ
  #broker!: BrokerProcess
  #security!: SecurityFolder
  readonly #networks = new Map<string, OutageProxy>()

  /** @param root  the checkout whose broker runs; this one by default */
  static async open (t: Teardowns, root?: string): Promise<Site> {
    const site = new Site()
    const security = site.#security = await securityFolder(t)
    const { host, port } = await serve(t, socket => site.#route(socket))
    site.address = `${host}:${port}`
    site.#broker = await BrokerProcess.start({
      ...root !== undefined && { root },
      dataDir: 'memory',
      flags: Object.entries({
        'advertised-addr': host,
        'advertised-port': port,
        'jobs-port': 0,
        threads: 1,
        // Quotas need security, and the gateway needs plaintext.
        security: 'migrate',
        'security-dir': security.paths.brokerDir
      }).flatMap(([flag, value]) => [`--${flag}`, String(value)])
    })
    site.observer = new RingMQ({ brokers: site.address, timeout: '2m', ...security.login() })
    t.teardown(async () => {
      await site.observer.close({ timeout: 0 })
      await site.#broker.kill()
    })
    return site
  }

  networkOf (clientId: string): OutageProxy {
    return this.#networks.getOrInsertComputed(
      clientId,
      () => new OutageProxy(Number(this.#broker.address.split(':').at(-1)))
    )
  }

  /** Returns how often the broker has throttled a client. */
  async throttles (): Promise<number> {
    const page = await this.#security.getText(this.#broker, '/metrics')
    return page.matchAll(/^\w+_quota_throttles_total\S* (\d+)/gm).reduce((sum, [, count]) => sum + Number(count), 0)
  }

  #route (socket: Socket): void {
    socket.once('data', (bytes: Buffer) => {
      const length = bytes[0] === tlsHandshake ? 0 : bytes.readInt16BE(clientIdAt - 2)
      this.networkOf(bytes.toString('utf8', clientIdAt, clientIdAt + length)).accept(socket)
      socket.unshift(bytes)
    })
  }
}
