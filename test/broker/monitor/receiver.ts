/** An HTTP server that records the requests of webhooks. */
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import type { Test } from 'tap'
import type { BrokerOptions } from '../../../src/index.ts'
import { until } from '../../support/until.ts'

export interface Received {
  readonly path: string
  readonly headers: IncomingHttpHeaders
  readonly text: string
  readonly status: number
}

export interface ReceivedAlert {
  readonly status: string
  readonly labels: Readonly<Record<string, string>>
  readonly annotations: { readonly summary: string }
  readonly fingerprint: string
  readonly startsAt: string
}

export class Receiver {
  url = ''
  /** The status of the next responses. */
  status = 200
  readonly requests: Received[] = []

  static async open (t: Test): Promise<Receiver> {
    const receiver = new Receiver()
    const server = createServer((request, response) => {
      text(request).then(text => {
        const { status } = receiver
        receiver.requests.push({ path: request.url!, headers: request.headers, text, status })
        response.writeHead(status, { location: '/elsewhere' }).end()
      }, () => {})
    })
    await once(server.listen(0, '127.0.0.1').unref(), 'listening')
    t.teardown(() => server.close().closeAllConnections())
    receiver.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    return receiver
  }

  /** The options of a broker that reports to this receiver without delay, however full the machine's disk is. */
  get options (): BrokerOptions {
    const alertsWebhooks = [{ name: 'ops', url: this.url }]
    return { monitorIntervalMs: 100, alertsForMs: 0, alertsDiskPercent: 100, alertsWebhooks }
  }

  /** Returns the accepted alerts in Alertmanager's format, in the order of their arrival. */
  alerts (rule?: string): ReceivedAlert[] {
    return this.requests.filter(({ status }) => status === 200)
      .flatMap(({ text }): ReceivedAlert[] => JSON.parse(text).alerts ?? [])
      .filter(({ labels }) => rule === undefined || labels['alertname'] === rule)
  }

  /**
   * Waits until the newest state of an alert with these labels is `status`.
   * @param meanwhile  called while waiting, to keep up a condition
   */
  async sees (
    status: 'firing' | 'resolved',
    rule: string,
    labels: Readonly<Record<string, string>> = {},
    meanwhile?: () => Promise<unknown>
  ): Promise<ReceivedAlert> {
    const newest = (): ReceivedAlert | undefined =>
      this.alerts(rule).findLast(alert => Object.entries(labels).every(([key, value]) => alert.labels[key] === value))
    await until(async () => {
      if (newest()?.status === status) return true
      await meanwhile?.()
      return false
    }, `${rule} is ${status}`)
    return newest()!
  }
}
