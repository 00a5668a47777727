/**
 * A random run with lost, duplicated and delayed messages, crashes, disk failures, retention, membership changes,
 * leadership transfers and moves between threads. The invariants must hold after each step, and the group must converge
 * once the faults end.
 */
import type { MemberId } from '../../../src/base/ids.ts'
import { type RandomSource, seededRandom } from '../../../src/base/prng.ts'
import { hasQuorum } from '../../../src/replication/raft/configuration.ts'
import { check, type Memory, nothing, see } from './invariants.ts'
import { Group, type Member, unlimitedLinks } from './kit.ts'
import { whatIsLeftUndone } from './recovery.ts'

export const steps = 500

interface Shape {
  readonly changing: boolean
  readonly retaining: boolean
  readonly failing: boolean
  /** Disks that fail are mostly full, and stay so for long. */
  readonly full: boolean
  readonly logLoss: boolean
  readonly crashes: number
  readonly loss: number
  readonly double: number
}

export class Run {
  readonly random: RandomSource
  readonly group: Group
  readonly shape: Shape
  memory: Memory = nothing
  proposed = 0
  readonly seen: Record<string, number> = {}
  readonly marks = new Map<Member, number>()

  constructor (seed: number) {
    this.random = seededRandom(seed)
    const likely = (probability: number): boolean => this.random.next() < probability
    // One voter that has lost its memory is borne by three or more; and who may forget is never the only one that
    // remembers.
    const logLoss = likely(0.2)
    this.shape = {
      changing: !logLoss && likely(0.5),
      retaining: likely(0.5),
      failing: likely(0.5),
      full: likely(0.35),
      logLoss,
      crashes: likely(0.6) ? 0.015 : 0,
      loss: likely(0.6) ? 0.05 : 0,
      double: likely(0.5) ? 0.1 : 0
    }
    const count = logLoss ? 3 + Math.floor(this.random.next() * 3) : 2 + Math.floor(this.random.next() * 4)
    const voters = this.shape.changing ? 1 + Math.floor(this.random.next() * Math.min(3, count)) : count
    this.group = new Group(Array.from({ length: count }, (_, index) => index + 1), {
      configuration: {
        voters: Array.from({ length: voters }, (_, index) => index + 1) as MemberId[],
        outgoing: [],
        learners: []
      },
      timing: { heartbeatTicks: 1, electionTicks: 4, checkQuorum: likely(0.8) },
      limits: {
        inflightBytesMax: likely(0.5) ? 300 : 10_000,
        inflightMessagesMax: likely(0.5) ? 2 : 256,
        messageBytesMax: likely(0.5) ? 150 : 1_000
      },
      random: () => this.random.next(),
      seals: seed % 3 > 0,
      links: seed % 2 === 0
        ? undefined
        : { ...unlimitedLinks, mayRetry: () => likely(0.7), queueCampaign: () => this.pick([0, 0, 3]) }
    })
  }

  pick<T> (from: readonly T[]): T {
    return from[Math.floor(this.random.next() * from.length)]!
  }

  count (what: string): void {
    this.seen[what] = (this.seen[what] ?? 0) + 1
  }

  /** One of the things that may happen. */
  step (): void {
    const { group, shape, random } = this
    const member = this.pick([...group.members.values()])
    const roll = random.next()
    if (member.crashed) {
      if (roll < 0.2) this.restart(member)
    } else if (roll < 0.45) this.disk(member)
    else if (roll < 0.6) member.raft.tick()
    else if (roll < 0.72) {
      if (member.propose(`${++this.proposed}`, 1 + Math.floor(random.next() * 3)) !== undefined) this.count('proposed')
    } else if (roll < 0.72 + shape.crashes) {
      member.crash()
      this.count('crashes')
      for (const other of group.members.values()) {
        if (!other.crashed && random.next() < 0.7) other.raft.peerStatus(member.self, false)
      }
    } else if (roll < 0.77 && shape.failing) {
      if (member.log.writable && member.log.durableEnd < member.log.endOffset) {
        this.marks.delete(member)
        this.count('failed disks')
      }
      if (member.log.writable && random.next() < (shape.full ? 0.9 : 0.1)) member.fillDisk()
      else if (member.log.writable) member.failDisk()
      else if (!shape.full || random.next() < 0.2) member.ready()
    } else if (roll < 0.84 && shape.changing) this.change(member)
    else if (roll < 0.87 && shape.retaining) this.retain(member)
    else if (roll < 0.9) member.raft.leading?.transfer(this.pick([...group.members.keys()]))
    else if (roll < 0.92) member.raft.peerStatus(this.pick([...group.members.keys()]), random.next() < 0.5, roll < 0.91)
    else if (roll < 0.95) member.raft.leading?.readIndex()
    else if (roll < 0.98 && member.move()) this.count('moves')
    group.collect()
    for (let i = 0; i < 6; i++) this.message()
  }

  disk (member: Member): void {
    const { log } = member
    const rest = log.batches.filter(batch => batch.end > log.durableEnd)
    switch (Math.floor(this.random.next() * 6)) {
      case 0:
        member.persisted()
        break
      case 1:
        if (rest.length > 0) member.synced(this.pick(rest).end)
        break
      case 2:
        member.wasCut()
        member.wasReset()
        break
      case 3:
        member.loaded()
        break
      default:
        member.work()
    }
  }

  message (): void {
    const { group, shape, random } = this
    if (group.bag.length === 0) return
    const index = random.next() < 0.7 ? 0 : Math.floor(random.next() * group.bag.length)
    const [message] = random.next() < shape.double ? [group.bag[index]!] : group.bag.splice(index, 1)
    if (random.next() < shape.loss) return
    group.deliver(message!)
    if (group.bag.length > 200) group.bag.splice(0, 100)
  }

  restart (member: Member): void {
    const { log } = member
    this.marks.delete(member)
    const mayForget = this.shape.logLoss && member.self === 2 && log.batches.length > 0
    if (mayForget) {
      // What was sent to its earlier life does not reach it: its connections are new.
      this.group.bag = this.group.bag.filter(({ from, to }) => from !== 2 && to !== 2)
      member.restart({
        logLoss: 'surely',
        lost: this.pick([
          log.startOffset,
          ...log.batches.filter(({ end }) => end <= log.durableEnd).map(({ end }) => end)
        ])
      })
      this.count('forgot')
    } else member.restart({ ...(member.raft.hasLogLoss ? { logLoss: 'surely' } : {}) })
    if (this.random.next() < 0.5) member.log.memoryStart = member.log.endOffset
    for (const other of this.group.members.values()) if (!other.crashed) other.raft.peerStatus(member.self, true)
  }

  change ({ raft }: Member): void {
    if (raft.leading === undefined) return
    const ids = [...this.group.members.keys()]
    const voters = ids.filter(() => this.random.next() < 0.6).slice(0, 3)
    if (voters.length === 0) return
    raft.leading.setTarget({ voters, learners: ids.filter(id => !voters.includes(id) && this.random.next() < 0.3) })
    this.count('changes')
  }

  retain ({ log, raft, ...member }: Member): void {
    const ends = log.batches.map(({ end }) => end).filter(end => end <= raft.highWatermark && end <= log.durableEnd)
    if (ends.length === 0 || member.truncating !== undefined || member.resetting !== undefined) return
    this.group.members.get(raft.self)!.retainFrom(this.pick(ends))
    this.count('retained')
  }

  /** @returns what is wrong */
  check (): string | undefined {
    const { group, shape, marks } = this
    const after = check([...group.members.values()].map(see), this.memory, shape.changing || shape.logLoss)
    if (typeof after === 'string') return after
    this.memory = after
    for (const member of group.members.values()) {
      const { raft, crashed } = member
      if (crashed) continue
      if (raft.role === 'leader' && member.log.full) this.count('steps under a full leader')
      if (raft.leading?.hasInherited === true) this.count('steps with an inherited log')
      const mark = marks.get(member) ?? 0
      if (raft.highWatermark < mark) return `the high watermark of ${member.self}, which runs, went back`
      if (raft.highWatermark > mark && raft.role === 'leader' && !shape.logLoss && !this.isOnQuorum(member)) {
        return `${member.self} committed what no quorum has on disk`
      }
      marks.set(member, raft.highWatermark)
    }
  }

  /** By the configuration that committed it, which the next may have followed within the same step. */
  isOnQuorum ({ raft }: Member): boolean {
    return raft.configurations.entries.some(({ configuration }) =>
      hasQuorum(configuration, id => this.group.members.get(id)!.log.durableEnd >= raft.highWatermark)
    )
  }

  /** @returns what is wrong */
  play (): string | undefined {
    for (let step = 0; step < steps; step++) {
      this.step()
      const what = this.check()
      if (what !== undefined) return `step ${step}: ${what}`
    }
    for (const member of this.group.members.values()) if (member.crashed) this.restart(member)
    const what = whatIsLeftUndone(this.group, this.random.uint32()) ?? this.check()
    if (what !== undefined) return `at rest: ${what}`
    const leader = this.group.leader!
    for (const [batch] of this.memory.committed) {
      if (batch.base >= leader.log.startOffset && !leader.log.batches.includes(batch)) {
        return `${batch.key} was committed, and is lost`
      }
    }
  }
}

/** @returns what is wrong */
export function fails (seed: number, seen?: Record<string, number>): string | undefined {
  const run = new Run(seed)
  try {
    const what = run.play()
    for (const [key, count] of Object.entries({
      ...run.seen,
      committed: run.memory.committed.length,
      leaders: run.memory.leaders.length
    })) if (seen !== undefined) seen[key] = (seen[key] ?? 0) + count
    return what
  } catch (error) {
    return (error as Error).stack
  }
}
