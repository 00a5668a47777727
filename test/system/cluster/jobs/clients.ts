/**
 * Clients of the job queue, with beanstalkd's protocol. Each connects to any broker, and to any again when its
 * connection ends.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { endOfResponse } from '../../../../bench/delayed/beanstalkd.ts'
import { Pipeline } from '../../../support/wire/pipeline.ts'
import type { Stage } from '../delayed/stage.ts'
import type { JobHistory } from './history.ts'

const ttrSeconds = 20
const waitSeconds = 5
const reconnectMsMax = 200
/** That a job takes. */
const workMsMax = 20
const filling = '.'.repeat(80)

export type JobState = 'ready' | 'reserved' | 'delayed' | 'buried'

/** Sends a command. @returns the words of its answer. @throws Ended */
type Ask = (command: string) => Promise<string[]>
class Ended extends Error {}

export class JobClients {
  readonly #stage: Stage
  readonly #history: JobHistory
  readonly #open = new Set<Pipeline>()
  readonly #errors = new Map<string, number>()
  #isStopped = false

  constructor (stage: Stage, history: JobHistory) {
    this.#stage = stage
    this.#history = history
  }

  /** What they met that clients have to bear, in words. */
  get errors (): string {
    return [...this.#errors].map(([error, count]) => `${count} ${error}`).join(', ') || 'none'
  }

  stop (): void {
    this.#isStopped = true
    for (const connection of this.#open) connection.close()
  }

  /** Puts jobs until so many are stored. */
  async produce (count: number): Promise<void> {
    const history = this.#history
    await this.#connected(async ask => {
      if (history.stored >= count) return false
      const number = history.put()
      const body = `${number} ${filling}`
      const [word, id] = await ask(
        `put ${this.#stage.below(3)} ${this.#stage.below(10) === 0 ? 1 : 0} ${ttrSeconds} ${body.length}\r\n${body}`
      )
      if (word === 'INSERTED') history.told(number, Number(id))
      else this.#rejected('put', word!)
      return true
    })
  }

  /** Takes jobs and deletes them, until {@link stop}. */
  async work (): Promise<void> {
    const history = this.#history
    await this.#connected(async (ask, isAlive) => {
      const hold = { untilMs: performance.now() + 1000 * ttrSeconds, isAlive }
      const [word, id, , mark] = await ask(`reserve-with-timeout ${waitSeconds}`)
      if (word === 'TIMED_OUT') return true
      if (word !== 'RESERVED') return this.#rejected('reserve', word!)
      const number = Number(mark)
      history.reserved(number, Number(id), hold)
      await pause(this.#stage.below(workMsMax))
      for (let isFirst = true;; isFirst = false) {
        history.ending(number)
        const [outcome] = await ask(`delete ${id}`)
        if (outcome === 'DELETED' || outcome === 'NOT_FOUND') {
          history.ended(number, outcome === 'DELETED', hold, isFirst)
          return true
        }
        this.#rejected('delete', outcome!)
      }
    })
  }

  /** How many jobs are in one of these states. */
  async count (states: readonly JobState[]): Promise<number> {
    let count = NaN
    await this.#connected(async ask => {
      const words = await ask('stats')
      if (words[0] !== 'OK') return this.#rejected('stats', words[0]!)
      count = states.reduce((sum, state) => sum + Number(words[words.indexOf(`current-jobs-${state}:`) + 1]), 0)
      return false
    })
    return count
  }

  /** Does `work` again and again until it returns false, with another connection when one has ended. */
  async #connected (work: (ask: Ask, isAlive: () => boolean) => Promise<boolean>): Promise<void> {
    const { cluster: { nodes }, jobsPorts } = this.#stage
    for (let goesOn = true; goesOn && !this.#isStopped;) {
      const index = this.#stage.below(nodes.length)
      const { process, place } = nodes[index]!
      const connection = await Pipeline.connect(jobsPorts[index]!, endOfResponse, place.host).catch(() => undefined)
      if (connection === undefined) {
        await pause(this.#stage.below(reconnectMsMax))
        continue
      }
      this.#open.add(connection)
      const ask: Ask = async command =>
        (await connection.ask(Buffer.from(`${command}\r\n`)).catch((error: Error) => {
          throw new Ended(error.message)
        })).toString('latin1').split(/\s+/)
      try {
        while (goesOn) goesOn = await work(ask, () => this.#open.has(connection) && nodes[index]!.process === process)
      } catch (error) {
        if (!(error instanceof Ended)) throw error
        this.#met('ends of connections')
      } finally {
        this.#open.delete(connection)
        connection.close()
      }
    }
  }

  /** @returns true: it is to be tried again */
  #rejected (command: string, response: string): true {
    if (response === 'INTERNAL_ERROR') this.#met(`${command}: ${response}`)
    else this.#history.wrong('unexpected answers', `${command}: ${response}`)
    return true
  }

  #met (error: string): void {
    if (!this.#isStopped) this.#errors.set(error, (this.#errors.get(error) ?? 0) + 1)
  }
}
