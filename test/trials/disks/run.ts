/**
 * Power losses, write errors and full disks on a real file system, under each flush mode. It needs root.
 *
 * `npm run trial disks -- [--losses 100] [--bursts 100] [--full 10] [--modes always,os] [--disks 2] [--seed S]
 * [--moves N] [--root DIR]`. The counts are for each mode, and `--disks` is how many disks of each mode are tried at
 * once. Under `always`, `--moves` of the power losses fall into moves between threads, by default half of them.
 *
 * The trial in `test/trials/disks` runs one broker with five partitions on ext4 over a loop device. The integration tests
 * run each fault once under each flush mode, if the machine allows it. Under `always`, half of the trial's rounds flood
 * 32 partitions instead, so that the faults meet large journal records and grown files.
 *
 * - **power loss:** The kernel writes back random parts of the newest segments. With requests in flight, the broker is
 *   then killed and ext4 is shut down without a flush. Under `always`, the loss counts only if a journal was in use.
 * - **burst of write errors:** The device's image is sparse, and its tmpfs has no space left, as with a full thin
 *   volume. The burst ends up to 1.5 s after the first failed write or sync. After a quarter of the bursts, the kernel
 *   is told to evict the pages that it failed to write. If a burst hits ext4's own blocks and turns it read-only, the
 *   round goes on with a remount.
 * - **full disk:** Another file takes all free space, until the broker rejects writes.
 *
 * A burst or a full disk is followed by a power loss, a kill, a kill and a remount, or a stop and a remount. In a
 * quarter of the rounds that happens while the disk still fails. In the others, all partitions must first accept writes
 * again and serve every acknowledged record, without a restart. After each start, the trial reads all records and
 * checks:
 *
 * - **The mode's promise.** Under `always`, after a mere kill, and after a stop with exit code 0, nothing is lost.
 *   Otherwise `interval` keeps what is older than its interval, and `os` keeps the closed segments; both get 4 s for
 *   the sync. Only a tail may be lost, and no record is repeated or invented. After a burst, these two modes may also
 *   lose unsynced records whose pages the kernel has evicted, if the broker logs that loss.
 * - **Failures are logged.** A module that is preloaded into the broker notes each write and sync that the kernel
 *   fails. Each needs an error line with its path, except in the last moment before a kill.
 * - **Losses are logged.** The trial reads the segments before the broker does. If a later segment or a later whole
 *   batch proves that records are missing, an error line must give their offsets.
 *
 * Under `always`, half of the power losses fall into moves between threads. The supervisor is made to move three of
 * twelve partitions at a time, with writes in between, so that some have joined the journal of their new thread. A loss
 * counts only if a move had begun and not ended, and the logs' markers name journals of both threads. Half of these
 * rounds have three replicas, of which two run and lose their power together. The third then takes the place of one of
 * them, so the other must have every acknowledged record on its own disk. Such a round takes twice the usual CPU.
 *
 * The loop device has no volatile cache of its own, and writes to ext4's journal never fail. A round takes about 2 s of
 * CPU, and the full count needs about 530 rounds.
 */
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { projectRoot } from '../../support/folders.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { LoopDisk } from './loop-disk.ts'
import { lossDuringMove, MoveRounds } from './move-rounds.ts'
import { endings, type Round, Rounds } from './rounds.ts'
import { type FlushMode, flushModes } from './subject.ts'

/** Each round reads all records of its disk, so a disk is replaced after this many. */
const diskRoundsMax = 12
const floodRoundsMax = 4
const moveRoundsMax = 13
/** A mode's trial ends after this many rounds with faults. */
const failedMax = 5

const option = (value: string | number) => ({ type: 'string', default: String(value) } as const)
const { values } = parseArgs({
  options: {
    losses: option(100),
    bursts: option(100),
    full: option(10),
    moves: { type: 'string' },
    modes: option(flushModes.join()),
    disks: option(2),
    seed: option(Date.now() % 1e9),
    root: option(projectRoot)
  }
})
const modes = values.modes.split(',') as FlushMode[]
if (!modes.every(mode => flushModes.includes(mode))) throw new Error(`--modes takes some of ${flushModes.join()}`)
const problem = await LoopDisk.problem()
if (problem !== undefined) throw new Error(`the trial needs Linux, root and loop devices: ${problem}`)
console.log(`seed=${values.seed}`)
await Promise.all(modes.map(tryMode))

async function tryMode (mode: FlushMode): Promise<void> {
  const random = seededRandom(Number(values.seed) + flushModes.indexOf(mode))
  const below = (end: number): number => Math.floor(random.next() * end)
  const counts = new Map<string, number>()
  const countOf = (what: string): number => counts.get(what) ?? 0
  const count = (what: string, more: number) => counts.set(what, countOf(what) + more)
  const summary = (): string => `${mode}: ${[...counts].sort().map(([what, count]) => `${count} ${what}`).join(', ')}`

  const left = (wanted: string | number, what: string): number => Math.max(0, Number(wanted) - countOf(what))
  const moves = mode === 'always' ? Number(values.moves ?? Math.floor(Number(values.losses) / 2)) : 0

  const nextRound = (): Round | undefined => {
    const losses = left(
      Number(values.losses) - moves,
      mode === 'always' ? 'power losses with a journal' : 'power losses'
    )
    const [bursts, full] = [left(values.bursts, 'bursts'), left(values.full, 'full disks')]
    if (losses + bursts + full === 0 || countOf('rounds with faults') >= failedMax) return undefined
    // Two in five of the other rounds end with a power loss too.
    const lot = below(bursts + full + Math.max(0, losses - 0.4 * (bursts + full)))
    if (lot >= bursts + full) return { ending: 'power loss' }
    const ending = endings[below(5)] ?? 'power loss'
    return { trouble: lot < bursts ? 'write errors' : 'full disk', ending, endsEarly: below(4) === 0 }
  }

  /** Runs rounds on one disk, until one finds a fault or `next` has no more. */
  const runRounds = async <R>(
    rounds: { run(round: R): Promise<string[]>, readonly log: string },
    roundsMax: number,
    next: () => R | undefined
  ): Promise<void> => {
    const done: string[] = []
    for (let round = next(); round !== undefined && done.length < roundsMax; round = next()) {
      const faults = await rounds.run(round)
      done.push(JSON.stringify(round))
      count('rounds', 1)
      if (countOf('rounds') % 25 === 0) console.log(`       ${summary()}`)
      if (faults.length === 0) continue
      count('rounds with faults', 1)
      const path = join(tmpdir(), `ringmq-disks-${values.seed}-${mode}-${countOf('rounds')}.log`)
      writeFileSync(path, [...done, rounds.log].join('\n'))
      return console.log([`not ok ${mode} ${done.at(-1)}; the brokers' log is ${path}`, ...faults].join('\n       '))
    }
  }

  const root = resolve(values.root)
  let disks = 0
  const tryDisk = async (): Promise<void> => {
    // Flooded disks last fewer rounds, so this floods half of the rounds.
    const floods = mode === 'always' && ++disks % 4 !== 0
    await using rounds = new Rounds({ mode, floods, root, below, evicts: () => below(4) === 0 }, count)
    await runRounds(rounds, floods ? floodRoundsMax : diskRoundsMax, nextRound)
  }

  const tryMoves = async (replicas: 1 | 3, wanted: number): Promise<void> => {
    const next = () =>
      left(wanted, lossDuringMove(replicas)) > 0 && countOf('rounds with faults') < failedMax ? { replicas } : undefined
    while (next() !== undefined) {
      await using rounds = new MoveRounds({ replicas, root, below }, count)
      await runRounds(rounds, moveRoundsMax, next)
    }
  }

  await Promise.all([tryMoves(1, Math.ceil(moves / 2)), tryMoves(3, Math.floor(moves / 2))])
  await Promise.all(Array.from({ length: Number(values.disks) }, async () => {
    while (nextRound() !== undefined) await tryDisk()
  }))
  if (counts.has('rounds with faults')) process.exitCode = 1
  console.log(`${counts.has('rounds with faults') ? 'not ok' : 'ok    '} ${summary()}`)
}
