/** A broker process whose connections are forced from thread to thread, and what can be observed of it. */
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { until } from '../../../support/until.ts'
import { type OwnBroker, startOwnBroker } from '../own-broker.ts'
import type { Report } from './force.ts'

export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0)

export class ForcedBroker {
  readonly address: string
  readonly pid: number
  readonly #broker: OwnBroker
  readonly #folder: string

  private constructor (broker: OwnBroker, folder: string) {
    this.address = broker.address
    this.pid = broker.pid
    this.#broker = broker
    this.#folder = folder
  }

  static async start (threads: number): Promise<ForcedBroker> {
    const folder = process.env.MOVES_REPORTS = mkdtempSync(join(tmpdir(), 'ringmq-moves-'))
    const flags = [
      '--threads',
      String(threads),
      '--thread-placement',
      'spread',
      '--log-flush',
      'os',
      '--log-internal-flush',
      'os'
    ]
    const force = ['--import', join(import.meta.dirname, 'force.ts')]
    return new ForcedBroker(await startOwnBroker(folder, flags, force), folder)
  }

  get log (): string {
    return readFileSync(join(this.#folder, 'broker.log'), 'utf8')
  }

  /** The reports of all threads together, which lag by a fraction of a second. */
  get report (): Report {
    const total: Report = { departures: {}, outOfSequence: [] }
    for (const file of readdirSync(this.#folder).filter(name => name.endsWith('.json'))) {
      const { departures, outOfSequence } = JSON.parse(readFileSync(join(this.#folder, file), 'utf8')) as Report
      total.outOfSequence.push(...outOfSequence)
      for (const [id, count] of Object.entries(departures)) total.departures[id] = (total.departures[id] ?? 0) + count
    }
    return total
  }

  /** The number of sockets that the process has open. */
  get sockets (): number {
    return readdirSync(`/proc/${this.pid}/fd`).filter(fd => {
      try {
        return readlinkSync(`/proc/${this.pid}/fd/${fd}`).startsWith('socket:')
      } catch {
        return false
      }
    }).length
  }

  /** Waits until all clients have left, and returns the number of sockets then. */
  async idleSockets (): Promise<number> {
    await until(async () => await this.metric('connections') === 1, 'only the metrics page has a connection')
    // The page's connection may still be open, which would hide one leaked descriptor but not a leak that recurs.
    return this.sockets
  }

  /** Returns the sum over all threads. */
  async metric (name: string): Promise<number> {
    const page = await new Promise<string>((resolve, reject) => {
      get(`http://${this.address}/metrics`, { agent: false }, response => resolve(text(response))).on('error', reject)
    })
    const lines = page.matchAll(new RegExp(`^ringmq_${name}(?:\\{.*\\})? (\\d+)$`, 'gm'))
    return sum(Array.from(lines, ([, value]) => Number(value)))
  }

  async stop (): Promise<void> {
    await this.#broker.stop()
    rmSync(this.#folder, { recursive: true })
  }
}
