/** The programs of one chain. One that ends, or is killed, is started again with the same transactional id. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { adopt } from '../../../support/process-stats.ts'
import type { Chain, Link } from '../client.ts'

const restartMs = 300

export class Copiers {
  /** How programs ended by themselves, by the end of what they said. */
  readonly endings = new Map<string, number>()
  readonly #chain: Chain
  readonly #running: ChildProcess[] = []
  readonly #done: Promise<unknown>
  #stopping = false

  /** @param links  one for each program */
  constructor (chain: Chain, links: readonly Link[]) {
    this.#chain = chain
    this.#done = Promise.all(links.map(async (link, place) => await this.#run(link, place)))
    this.#done.catch(() => {}) // `stop` tells
  }

  /** kill -9 of one of them. */
  kill (random: number): void {
    this.#running[Math.floor(random * this.#running.length)]?.kill('SIGKILL')
  }

  async stop (): Promise<void> {
    this.#stopping = true
    for (const program of this.#running) program.kill('SIGKILL')
    await this.#done
  }

  async #run (link: Link, place: number): Promise<void> {
    const [command, ...words] = await this.#chain.command(link)
    while (!this.#stopping) {
      const program = spawn(command, words, { stdio: ['ignore', 'ignore', 'pipe'] })
      adopt(program)
      this.#running[place] = program
      let said = ''
      program.stderr.setEncoding('utf8').on('data', (text: string) => {
        said = (said + text).slice(-1500)
      })
      const [, signal] = await once(program, 'close')
      if (signal !== 'SIGKILL') this.endings.set(said, (this.endings.get(said) ?? 0) + 1)
      if (!this.#stopping) await pause(restartMs)
    }
  }
}
