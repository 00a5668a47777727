/** A secured broker in a process that sees a memory limit of 512 MiB, and what requests cost it. It needs Linux. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { memoryOfProcess } from '../../../support/process-stats.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import type { RawClient } from '../../../support/raw-client.ts'
import { createTopic } from '../../../broker/requests.ts'
import { BrokerProcess } from '../../../support/broker-process.ts'
import type { SecurityFolder } from '../../../security/kit.ts'
import type { Grant } from '../../../security/rights/grants.ts'
import { Scene } from '../../../security/rights/scene.ts'
import { securityFlags } from '../stage.ts'

/** A team's rights: everything on its own names, and nothing on the cluster. */
const team: Grant = { title: 'team', allowed: ['Topic All', 'Group All', 'TransactionalId All', 'Tube All'] }
const nodeFlags = ['../../../system/crash/small-container.cjs', 'stalls.cjs']
  .flatMap(file => ['--require', join(import.meta.dirname, file)])
const responseMsMax = 45_000

export interface Cost {
  /** The most resident memory of the process, and how far that is above its memory before the requests. */
  readonly peakBytes: number
  readonly grownBytes: number
  /** The CPU time of the longest event loop turn of any thread. */
  readonly stallMs: number
  readonly hasMadeTopics: boolean
  /** `crashed` means that an actor, a thread or the process has ended. */
  readonly outcome: 'served' | 'refused' | 'unanswered' | 'crashed'
}

export class WatchedBroker {
  readonly process: BrokerProcess
  readonly scene: Scene
  /** The resident memory before the first large request. */
  readonly idleBytes: number
  readonly #stallsFile: string
  #client: RawClient | undefined

  private constructor (process: BrokerProcess, scene: Scene, stallsFile: string) {
    this.#stallsFile = stallsFile
    this.process = process
    this.scene = scene
    this.idleBytes = process.rssBytes
  }

  /** @param root  the checkout whose broker runs */
  static async start (folder: SecurityFolder, dataDir: string, root?: string): Promise<WatchedBroker> {
    const flags = [...securityFlags(folder), '--bind-addr', '127.0.0.1', '--log-flush', 'os']
    const env = { STALLS_FILE: `${dataDir}.stalls` }
    const process = await BrokerProcess.start({ dataDir, flags, nodeFlags, env, root })
    const scene = await Scene.open(process.address, folder, 'a', [team])
    await scene.job()
    return new WatchedBroker(process, scene, env.STALLS_FILE)
  }

  /** Sends the frame `depth` times on each of `connections` connections at once, and waits for all responses. */
  async measure (frame: Buffer, connections = 1, depth = 1): Promise<Cost> {
    const { pid } = this.process
    if (this.#client?.isClosed !== false) this.#client = await this.#connect()
    const clients = [this.#client]
    while (clients.length < connections) clients.push(await this.#connect())
    writeFileSync(this.#stallsFile, '')
    // This resets the kernel's record of the peak.
    writeFileSync(`/proc/${pid}/clear_refs`, '5')
    const [{ rssBytes }, lines] = [memoryOfProcess(pid), this.process.logLines]
    const startedMs = performance.now()
    const ends = await Promise.all(clients.map(async client => await exchange(client, frame, depth)))
    for (const client of clients.slice(1)) client.close()
    try {
      // Like RingMQ's own clients, it asks to see new topics before they have leaders.
      const { topics } = await this.scene.admin.call(apis.metadata, 12, { topics: null, comparesBrokers: true })
      // A thread reports a long turn only after it.
      if (performance.now() - startedMs > 200) await sleep(50)
      const { peakRssBytes: peakBytes } = memoryOfProcess(pid)
      const count = this.process.logLines - lines
      const log = count === 0 ? '' : this.process.errors.split('\n').slice(-count - 1).join('\n')
      const stallMs = Math.max(0, ...readFileSync(this.#stallsFile, 'latin1').split('\n').map(Number))
      const errors = log.split('\n').filter(line =>
        /crashed|"level":"?(error|fatal|50|60)|\b(ERROR|FATAL)\b/.test(line)
      )
      for (const line of errors.slice(0, 3)) console.log(`# ${line}`)
      const outcome = errors.length > 0 ? 'crashed' : ends.find(end => end !== 'served') ?? 'served'
      if (outcome === 'unanswered') this.#client.close()
      return { peakBytes, grownBytes: peakBytes - rssBytes, stallMs, hasMadeTopics: topics.length > 100, outcome }
    } catch (error) {
      console.log(`# the administrator lost its connection: ${String(error)}`)
      return { peakBytes: 0, grownBytes: 0, stallMs: 0, hasMadeTopics: false, outcome: 'crashed' }
    }
  }

  async createTopic (name: string, config: Readonly<Record<string, string>>): Promise<void> {
    await createTopic(this.scene.admin, name, 1, config)
  }

  async stop (): Promise<void> {
    this.#client?.close()
    this.scene.close()
    await this.process.kill()
  }

  /** Returns a connection of the team whose responses are only counted. */
  async #connect (): Promise<RawClient> {
    const client = await this.scene.connectWith(team)
    client.socket.removeAllListeners('data')
    return client
  }
}

async function exchange (
  { socket }: RawClient,
  frame: Buffer,
  count: number
): Promise<Cost['outcome']> {
  return await new Promise(resolve => {
    let [skipped, left] = [0, count]
    let length: number[] = []
    const end = (outcome: Cost['outcome']): void => {
      clearTimeout(timer)
      socket.off('data', receive).off('close', closed)
      resolve(outcome)
    }
    const closed = (): void => end('refused')
    const timer = setTimeout(() => end('unanswered'), responseMsMax)
    const receive = (chunk: Buffer): void => {
      timer.refresh()
      for (let at = 0; at < chunk.length;) {
        if (length.length < 4) {
          if (length.push(chunk[at++]!) === 4) skipped = Buffer.from(length).readInt32BE()
          continue
        }
        const taken = Math.min(skipped, chunk.length - at)
        at += taken
        if ((skipped -= taken) > 0) continue
        length = []
        if (--left === 0) end('served')
      }
    }
    socket.on('data', receive).on('close', closed)
    for (let i = 0; i < count; i++) socket.write(frame)
  })
}
