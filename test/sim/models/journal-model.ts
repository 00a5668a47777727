/**
 * Several logs that share the journals of one or two threads, while they are appended to, truncated, reset, rolled,
 * moved and deleted. A step is one action of an owner or the completion of one disk operation, and a fault can follow
 * any step. Whenever a log opens, it must have every batch that it called durable, and none that was removed.
 */
import { seededRandom } from '../../../src/base/prng.ts'
import { DataDirectory } from '../../../src/storage/disk/data-directory.ts'
import { journalTuning } from '../../../src/storage/log/journal/thread-journals.ts'
import { paddingTuning } from '../../../src/storage/log/writing/padding.ts'
import { fromLoop } from '../microtasks.ts'
import { adjust, undoAll } from '../undo.ts'
import { Draws } from './draws.ts'
import { dataDir, JournalMachine } from './journal-machine.ts'
import { JournaledLog } from './journaled-log.ts'

export const journalFaults = ['failed-sync', 'failed-io', 'full-disk', 'thread-death', 'kill', 'power-loss'] as const
export type JournalFault = typeof journalFaults[number]

export interface JournalWalk {
  readonly seed: number
  readonly steps: number
  /** The fault after each step. Up to the first fault, walks with the same seed are the same. */
  readonly faults: ReadonlyMap<number, JournalFault>
}

const logCount = 4
const fullDiskSteps = 40

class JournalModel {
  readonly deeds: string[] = []
  problem: string | undefined
  readonly machine: JournalMachine
  readonly #draws: Draws
  readonly #logs: readonly JournaledLog[]
  /** In a calm walk, logs keep their dirty markers for long. */
  readonly #calm: number
  #fullUntil = 0

  constructor (seed: number, draws: Draws) {
    this.#draws = draws
    this.#calm = draws.pick([1, 3, 6])
    this.machine = new JournalMachine(seed, draws)
    const violate = (problem: string): void => {
      this.problem ??= problem
    }
    this.#logs = Array.from(
      { length: logCount },
      (_, partition) => new JournaledLog(this.machine, partition, draws.pick([4000, 1 << 20, 1 << 20]), violate)
    )
  }

  run ({ steps, faults }: JournalWalk): void {
    const { machine } = this
    this.#openDirectory()
    machine.start()
    this.#openAll()
    for (let step = 0; step < steps && this.problem === undefined; step++) {
      if (this.#draws.once(3) || !machine.step()) this.#act()
      if (step === this.#fullUntil) machine.disk.capacity = Infinity
      const fault = faults.get(step)
      if (fault !== undefined) this.#strike(fault, step)
    }
    // Only a power loss shows what a fault has kept from the disk.
    machine.failingSyncs = machine.failingOperations = 0
    machine.disk.capacity = Infinity
    this.#strike('power-loss', steps)
    this.#openDirectory()
    this.#openAll()
    if (this.problem === undefined) this.#stop()
  }

  #finishWork (): void {
    while (this.machine.step());
  }

  /** Opens the data folder as a starting broker does, which also finishes interrupted removals of logs. */
  #openDirectory (): void {
    const options = { path: dataDir, disk: this.machine.disk, random: seededRandom(1), lock: false }
    this.machine.on(undefined, async () => {
      await DataDirectory.open(options).catch((error: unknown) => {
        this.problem ??= `the data folder does not open: ${String(error)}`
      })
    })
    this.#finishWork()
  }

  #openAll (): void {
    for (const log of this.#logs) log.open(this.#draws.pick(this.machine.threads))
    this.#finishWork()
    if (this.#logs.some(({ log }) => log === undefined)) this.problem ??= 'a log does not open on a sound disk'
  }

  #stop (): void {
    const { machine } = this
    for (const log of this.#logs) machine.on(log.thread, () => log.close())
    this.#finishWork()
    for (const thread of machine.threads) machine.on(thread, async () => await thread.journals.close())
    this.#finishWork()
    const left = [...machine.disk.sizes.keys()].filter(path => /journal-|\.ticket$/.test(path))
    if (left.length > 0) this.problem = `a clean stop leaves ${left.join(', ')}`
  }

  #strike (fault: JournalFault, step: number): void {
    const { machine } = this
    this.deeds.push(`${fault} after step ${step}`)
    if (fault === 'failed-sync') machine.failingSyncs++
    else if (fault === 'failed-io') machine.failingOperations++
    else if (fault === 'full-disk') {
      machine.disk.capacity = machine.disk.usedBytes + 50
      this.#fullUntil = step + fullDiskSteps
    } else if (fault === 'thread-death') machine.replace(this.#draws.pick(machine.threads))
    else {
      machine.end(fault === 'power-loss')
      machine.start()
    }
    for (const log of this.#logs) if (log.thread.isDead) log.abandon()
  }

  #act (): void {
    const { machine } = this
    const draws = this.#draws
    const index = draws.below(logCount)
    const owner = this.#logs[index]!
    // A log that has closed may open on any thread, which is how it moves.
    if (owner.isClosed) return owner.open(draws.pick(machine.threads))
    const kind = draws.once(this.#calm) ? draws.below(100) : 0
    const act = (deed: string, work: Parameters<JournaledLog['receive']>[0]): void =>
      machine.on(owner.thread, () =>
        owner.receive(log => {
          if (deed !== '') this.deeds.push(`${deed} ${index}`)
          work(log)
        }))
    if (kind < 55) act('', log => owner.append(log, 10 + draws.below(600)))
    // The first size fills a file, the second fits into no record, and the third is never offered to the journal.
    else if (kind < 62) act('large append', log => owner.append(log, draws.pick([5000, 5000, 9000, 66_000])))
    else if (kind < 84) {
      machine.on(owner.thread, () => {
        owner.thread.journals.tick()
        owner.maintain()
      })
    } else if (kind < 89) act('checkpoint', log => log.checkpoint(owner))
    else if (kind < 93) act('truncate', log => owner.truncate(log, 1 + draws.below(3)))
    else if (kind < 95) act('commit', log => owner.commit(log, draws.once(2)))
    else if (kind < 97) act('close', () => owner.close())
    else if (kind === 97) act('reset', log => owner.reset(log))
    else if (kind === 98) act('delete', () => owner.delete())
    else if (index === 0) act('leave always', log => owner.relax(log))
  }
}

/** @returns what is wrong and the last deeds before it, if anything is, and how many groups the journals took */
export async function walkJournals (walk: JournalWalk): Promise<{ problem: string | undefined, groups: number }> {
  const draws = new Draws(walk.seed)
  const undo = adjust(journalTuning, {
    fileBytes: 8192,
    groupBytes: 65_536,
    // A file holds two small records, so with a limit of two, only a larger record makes it grow.
    burstRecordsMax: [0, 2, 2, 4][walk.seed % 4]!,
    logsMin: draws.pick([1, 1, 2]),
    groupsBeforeMarker: 1,
    groupsBeforeLeaving: 1,
    idleTicks: draws.pick([2, 50]),
    retryTicks: 1,
    deferredGroupBytes: walk.seed % 3 === 0 ? 100 : 16_384,
    reservedBytes: 4096
  })
  const undoPadding = adjust(paddingTuning, { unitBytes: 2048 })
  const model = new JournalModel(walk.seed, draws)
  await fromLoop(() => model.run(walk)).catch((error: unknown) => {
    model.problem = String((error as Error).stack ?? error)
  }).finally(undoAll(undo, undoPadding))
  const { problem, deeds, machine } = model
  return {
    problem: problem === undefined ? undefined : `${problem}\n    after ${deeds.slice(-12).join('; ')}`,
    groups: machine.journaledGroups
  }
}

/** A long walk with many faults, half of them in pairs. */
export async function runJournalModel (seed: number): Promise<string | undefined> {
  const draws = new Draws(seed + 2e6)
  const steps = 3000
  const faults = new Map<number, JournalFault>()
  for (let step = 0; step < steps;) {
    step += 1 + draws.below(draws.pick([40, 900]))
    faults.set(step, draws.pick([...journalFaults, 'failed-sync', 'power-loss']))
  }
  return (await walkJournals({ seed, steps, faults })).problem
}
