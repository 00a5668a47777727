/**
 * The file of terms and votes: several groups save theirs while writes, syncs and renames fail, the process is killed
 * and power is lost. What was called saved, and what a start has found, is there at the next start, unless something
 * newer is.
 */
import type { Term } from '../../../src/base/ids.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { type HardState, HardStateStore } from '../../../src/storage/disk/hard-state-store.ts'
import { FaultyDisk } from '../../storage/disk/faulty-disk.ts'
import { Draws } from './draws.ts'

const groups = ['a-0', 'a-1', 'b-0']
const steps = 60

class VotesModel {
  readonly #draws: Draws
  #disk: FaultyDisk
  #store!: HardStateStore
  #term = 0
  /** The newest that was called saved; and what was asked for since, which may be there or not. */
  readonly #saved = new Map<string, HardState>()
  readonly #requested = new Map<string, HardState[]>()
  readonly #open = new Set<string>()
  readonly deeds: string[] = []

  constructor (seed: number) {
    this.#draws = new Draws(seed)
    this.#disk = new FaultyDisk({ random: seededRandom(seed + 1e6) })
  }

  async run (): Promise<string | undefined> {
    this.#store = await HardStateStore.open(this.#disk, '/meta')
    for (let i = 0; i < steps; i++) {
      const kind = this.#draws.below(10)
      if (kind < 6) this.#save(this.#draws.pick(groups))
      else if (kind === 6) this.#fail()
      else if (kind === 7) {
        const problem = await this.#restart()
        if (problem !== undefined) return problem
      } else await new Promise(resolve => setImmediate(resolve))
    }
    return await this.#restart()
  }

  /** One save of a group at a time, as the store asks for. */
  #save (group: string): void {
    if (this.#open.has(group)) return
    const state = { term: ++this.#term as Term, vote: this.#draws.below(3) }
    const store = this.#store
    this.deeds.push(`save ${group} term ${state.term}`)
    this.#open.add(group)
    this.#requested.set(group, [...this.#requested.get(group) ?? [], state])
    store.save(group, state, error => {
      if (store !== this.#store) return
      this.#open.delete(group)
      if (error === undefined) this.#isThere(group, state)
    })
  }

  #isThere (group: string, state: HardState): void {
    this.#saved.set(group, state)
    this.#requested.set(group, (this.#requested.get(group) ?? []).filter(({ term }) => term > state.term))
  }

  #fail (): void {
    const failing = this.#draws.pick(['write', 'sync', 'rename', 'sync-folder'])
    this.deeds.push(`the next ${failing} fails`)
    this.#disk.fault = operation => {
      if (operation !== failing) return undefined
      this.#disk.fault = undefined
      return 'EIO'
    }
  }

  async #restart (): Promise<string | undefined> {
    const how = this.#draws.pick(['kill', 'crash'] as const)
    this.deeds.push(how)
    this.#disk = this.#disk[how]()
    this.#open.clear()
    const store = this.#store = await HardStateStore.open(this.#disk, '/meta')
    for (const group of groups) {
      const saved = this.#saved.get(group)
      const found = store.get(group)
      const isKnown = [saved, ...this.#requested.get(group) ?? []].some(state =>
        state?.term === found?.term && state?.vote === found?.vote
      )
      if (!isKnown) return `${group}: the store says ${JSON.stringify(found)}, and ${JSON.stringify(saved)} was saved`
      if (found !== undefined) this.#isThere(group, found)
    }
    return undefined
  }
}

/** @returns what is wrong, and the last deeds before it; undefined: nothing */
export async function runVotesModel (seed: number): Promise<string | undefined> {
  const model = new VotesModel(seed)
  const problem = await model.run().catch((error: unknown) => String((error as Error).stack ?? error))
  return problem === undefined ? undefined : `${problem}\n    after ${model.deeds.slice(-12).join('; ')}`
}
