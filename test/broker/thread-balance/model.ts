/** Checks that partitions and connections come to rest after each change of the load, and in a good place. */
import assert from 'node:assert/strict'
import { seededRandom } from '../../../src/base/prng.ts'
import { LoadBoard } from '../../../src/runtime/threads/load-board.ts'
import { Machine, type Move } from './machine.ts'
import { drawScenario } from './scenario.ts'

/** A phase has settled once nothing has moved for longer than a connection's longest stay. */
const quietMs = 70_000
const settleMsMax = 300_000
const gatherMs = 5000
const movesOfPartitionMax = 6

export interface Outcome {
  readonly moves: readonly Move[]
  /** For each phase, the time until the last move of a partition. */
  readonly settledMs: readonly number[]
}

/**
 * @param seed   an even one packs its partitions, and an odd one has `thread_placement: spread`
 * @param Board  a mutant's board
 * @throws AssertionError
 */
export async function runModel (seed: number, Board = LoadBoard): Promise<Outcome> {
  const random = seededRandom(seed)
  const drawn = drawScenario(random, seed % 2 === 0)
  const scenario = drawn.placement === 'packed' ? { ...drawn, startMs: [100, 400, 8000][seed % 3]! } : drawn
  const machine = new Machine(scenario, random, Board)
  const { moves } = machine
  const [gathering, ...phases] = scenario.phases
  machine.begin(gathering!)
  await machine.runUntil(() => gatherMs)
  const settledMs: number[] = []
  for (const phase of phases) {
    const start = machine.now
    const movedAt = (): number => Math.max(start, moves.at(-1)?.at ?? 0)
    machine.begin(phase)
    await machine.runUntil(() => {
      assert.ok(movedAt() <= start + settleMsMax, 'partitions do not settle')
      assert.ok(machine.connectionMovedAt <= start + settleMsMax, 'connections do not settle')
      return Math.max(movedAt(), machine.connectionMovedAt) + quietMs
    })
    settledMs.push(movedAt() - start)
    for (const own of Map.groupBy(moves.filter(({ at }) => at > start), ({ partition }) => partition).values()) {
      assert.ok(own.length <= movesOfPartitionMax, 'a partition moves too often')
    }
    if (phase.pauseMs === 0 && !machine.isSpreadingPaused) checkSpread(machine)
  }
  const given = moves.filter(({ reason }) => reason === 'load')
  assert.ok(scenario.cores > 1 || given.length === 0, 'a partition moves for load without a free core')
  assert.ok(moves.every(({ partition }) => !scenario.partitions[partition]!.isPinned), 'a pinned partition moves')
  const isPacked = moves.some(({ reason }) => reason === 'calm')
  assert.ok(scenario.placement !== 'spread' || !isPacked, 'a partition is packed against the setting')
  checkTakers(given)
  return { moves, settledMs }
}

function checkSpread ({ threads, partitions, idleCores, isFullyStarted }: Machine): void {
  if (idleCores < 1 || (isFullyStarted && threads.every(({ busy }) => busy > 0.2))) return
  for (const [thread, own] of Map.groupBy(partitions, ({ thread }) => thread)) {
    const total = own.reduce((sum, { served }) => sum + served, 0)
    const busy = own.filter(({ served, isPinned }) => !isPinned && served > 0.1 * total)
    assert.ok(threads[thread]!.busy < 0.85 || busy.length <= 1, 'a thread stays overloaded while another idles')
  }
}

function checkTakers (given: readonly Move[]): void {
  const last = new Map<number, Move>()
  for (const move of given) {
    const before = last.get(move.to) ?? move
    assert.ok(before.from === move.from || move.at - before.at >= 1000, 'two threads give to the same one at once')
    last.set(move.to, move)
  }
}
