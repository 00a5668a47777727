/**
 * A state machine's log is emptied again and again while brokers crash and disks fail: nothing acknowledged is lost.
 */
import t from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import { seededRandom } from '../../../src/base/prng.ts'
import { LogEntries } from '../../../src/replication/replica/log-entries.ts'
import { type StateMachine, StateMachineHost } from '../../../src/replication/replica/state-machine.ts'
import type { Actor } from '../../../src/runtime/actor.ts'
import { Cluster, type Dependencies } from './kit.ts'

type Entry = readonly [number: number, padding: string]
interface Decide extends Message {
  readonly entry: Entry
  readonly acknowledge: () => void
}

/** Keeps one character for each number: how often it was applied. */
class Counts implements StateMachine<Entry> {
  readonly form = 'counts'
  counts: number[] = []
  apply ([number]: Entry): void {
    while (this.counts.length <= number) this.counts.push(0)
    this.counts[number]!++
  }

  snapshot (): number[] {
    return this.counts
  }
  restore (counts: readonly number[]): void {
    this.counts = [...counts]
  }
}

function owner ({ replica, state }: Dependencies<LogEntries<Entry, Counts>>): Actor {
  if (state.appliedEnd < replica.log.firstOffset) throw new Error('no snapshot covers the removed segments')
  const host = new StateMachineHost({
    replica,
    entries: state,
    snapshotBytesMin: 500,
    led: () => {},
    deposed: () => {}
  })
  return {
    started: out => host.started(out),
    receive: (message, out, now) => {
      const { entry, acknowledge } = message as Decide
      if (message.kind !== 'decide') host.receive(message, out, now)
      else if (host.canDecide) {
        host.decide([entry], committed => {
          if (committed) acknowledge()
        }, out)
      }
    },
    close: async () => await host.close()
  }
}

for (let seed = 1; seed <= 3; seed++) {
  t.test(`seed ${seed}`, async t => {
    const random = seededRandom(seed)
    const below = (end: number): number => Math.floor(random.next() * end)
    const cluster = new Cluster(
      { state: () => new LogEntries<Entry, Counts>(new Counts()), actor: owner },
      { seed, initial: seed % 3 === 0 ? [1] : [1, 2, 3] }
    )
    const nodes = [...cluster.nodes.values()]
    const acknowledged: number[] = []
    let emptied = 0
    for (let number = 0; number < 60; number++) {
      const entry: Entry = [number, 'x'.repeat(below(8000))]
      cluster.leader?.tell({ kind: 'decide', entry, acknowledge: () => acknowledged.push(number) })
      const node = nodes[below(nodes.length)]!
      const fault = below(5)
      // 0: I/O errors, then a crash; 1: a full disk; 2: a crash at a disk operation; 3: a crash at any time; 4: none.
      let left = below(40)
      node.disk.fault = operation => {
        if (left-- > 0 || fault > 2) return undefined
        return fault === 0 ? 'EIO' : fault === 1 && operation === 'write' ? 'ENOSPC' : undefined
      }
      const isCrashDue = (): boolean => (fault === 0 || fault === 2) && left < 0
      for (let ms = below(7000); ms > 0 && !isCrashDue(); ms -= 50) await cluster.run(50)
      if (node.isUp && node.log.bytes === 0) emptied++
      node.disk.fault = undefined
      if (fault === 1 || fault === 4) continue
      node.crash(below(2) === 0)
      node.start()
      await cluster.until(() => node.isUp, 'it has opened its log')
    }
    await cluster.elected()
    await cluster.until(() => cluster.live.length === nodes.length && cluster.isEven, 'all hold the same')
    const { counts } = nodes[0]!.state.machine
    for (const { state } of nodes) t.same(state.machine.counts, counts)
    t.same([acknowledged.filter(number => counts[number] !== 1), counts.filter(count => count > 1)], [[], []])
    t.ok(acknowledged.length > 10 && emptied > 0, `${acknowledged.length} acknowledged, emptied ${emptied} times`)
    t.same(cluster.crashes.filter(text => !/EIO|ENOSPC/.test(text)), [])
    await cluster.close()
  })
}
