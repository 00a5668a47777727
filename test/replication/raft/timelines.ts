/**
 * Stories of groups that rely on the links, or whose disks and brokers are unwell. Their timelines in `timelines` show
 * at which tick each message is sent and each member changes, which the transcripts without links cannot.
 *
 * ```
 *  12 1>2 heartbeat 1 3 3 0 sleep, 1 is leader 1 of term 1 asleep hw 3 [2 in sync]
 * ```
 * A message has its numbers in the order of its fields, and a `!` if it is lost.
 */
import type { MemberId, Offset } from '../../../src/base/ids.ts'
import type { RaftMessage } from '../../../src/replication/raft/messages.ts'
import type { RaftLinks } from '../../../src/replication/raft/io.ts'
import { Group, type GroupOptions, type Member, unlimitedLinks } from './kit.ts'

const [one, two, three] = [1, 2, 3] as [MemberId, MemberId, MemberId]
const columnsMax = 116

function describeMessage ({ from, to, kind, ...fields }: RaftMessage): string {
  const values = Object.entries(fields).flatMap(([name, value]: [string, unknown]) =>
    value === true ? name : typeof value === 'number' ? value : []
  )
  return `${from}>${to} ${kind} ${values.join(' ')}`
}

function describeMember ({ raft }: Member): string {
  const { self, role, leader, term, quiescent, established, highWatermark, hasLogLoss, leading } = raft
  const flags = Object.entries({ asleep: quiescent, established, amnesia: hasLogLoss, stuck: leading?.isStuck(8) })
  const inSync = leading?.progress.values().filter(({ syncStatus }) => syncStatus.isInSync).map(({ member }) => member)
  return [
    `${self} is ${role}${role === 'follower' ? ` of ${leader}` : ''} in ${term} hw ${highWatermark}`,
    ...flags.filter(([, isSet]) => isSet).map(([name]) => name),
    ...inSync === undefined ? [] : [`with [${[...inSync]}]`]
  ].join(' ')
}

class Timeline {
  readonly group: Group
  readonly lines: string[] = []
  arrives = (_: RaftMessage): boolean => true
  readonly #states = new Map<Member, string>()
  #tick = 0

  /** Member 1 leads, and has committed one entry. */
  constructor (links: Partial<RaftLinks> | undefined, options: GroupOptions = {}, ids = [1, 2, 3]) {
    this.group = new Group(ids, { links: links && { ...unlimitedLinks, ...links }, ...options })
    this.group.elect(1).propose('a')
    this.group.settle()
  }

  /** Does something, and lets that many ticks pass. */
  step (title: string, ticks: number, act: (group: Group) => unknown = () => {}): void {
    const result = act(this.group)
    this.lines.push(`> ${title}${typeof result === 'boolean' ? `: ${result}` : ''}`)
    this.#settle()
    for (let i = 0; i < ticks; i++) {
      this.#tick++
      this.group.tick()
      this.#settle()
    }
  }

  /** Has the links of the other members report this one. */
  report (member: MemberId, up: boolean, wasFalseAlarm = false): void {
    for (const { self, raft } of this.group.members.values()) {
      if (self !== member) raft.peerStatus(member, up, wasFalseAlarm)
    }
  }

  #settle (): void {
    const notes: string[] = []
    this.group.settle(message => {
      const arrives = this.arrives(message)
      notes.push(describeMessage(message) + (arrives ? '' : '!'))
      return arrives
    })
    for (const member of this.group.members.values()) {
      const state = describeMember(member)
      if (state !== this.#states.get(member)) notes.push(state)
      this.#states.set(member, state)
    }
    notes.forEach((note, index) => {
      if (index > 0 && this.lines.at(-1)!.length + note.length < columnsMax) {
        this.lines.push(`${this.lines.pop()}, ${note}`)
      } else this.lines.push(`${String(index === 0 ? this.#tick : '').padStart(4)} ${note}`)
    })
  }
}

const write = (group: Group): void => {
  group.leader!.propose('b')
}
const without = (member: MemberId) => ({ from, to }: RaftMessage): boolean => from !== member && to !== member
const all = (): boolean => true

function losses (links: Partial<RaftLinks> | undefined): Timeline {
  const line = new Timeline(links)
  line.step('a pause', 7)
  line.arrives = ({ kind }) => kind !== 'entries-appended'
  line.step('a write whose acknowledgements are lost', 3, write)
  line.arrives = without(three)
  line.step('member 3 misses a write', 7, write)
  line.arrives = ({ kind, from }) => kind !== 'heartbeat-response' || from !== three
  line.step('a read that member 3 does not confirm', 4, group => group.at(1).raft.leading!.readIndex())
  line.step('a write meanwhile', 4, write)
  line.arrives = all
  line.step('the links work', 20)
  line.step('member 2 restarts without its last entry', 30, group => {
    group.at(2).restart({ logLoss: 'surely', lost: group.at(2).log.batches.at(-1)!.base })
  })
  return line
}

function reports (links: Partial<RaftLinks>): Timeline {
  const line = new Timeline(links)
  line.step('a pause', 7)
  line.step('member 3 is falsely reported down', 3, () => line.report(three, false))
  line.step('the report is withdrawn', 8, () => line.report(three, true, true))
  line.arrives = without(three)
  line.step('member 3 dies', 1, group => {
    group.at(3).crash()
    line.report(three, false)
    write(group)
  })
  line.step('its broker returns', 8, () => line.report(three, true))
  line.step('the leader awaits it', 0, group => group.at(1).raft.leading!.awaitsReturn)
  line.arrives = all
  line.step('its replica opens', 9, group => group.at(3).restart())
  line.step('the leader is falsely reported down', 0, () => line.report(one, false))
  line.step('the report is withdrawn', 8, () => line.report(one, true, true))
  line.arrives = without(one)
  line.step('the leader dies', 12, group => {
    group.at(1).crash()
    line.report(one, false)
  })
  line.arrives = () => false
  line.step('the new leader is alone', 20, group => {
    for (const member of [two, three]) line.report(member, false)
    group.at(group.leader!.self === two ? 3 : 2).crash()
  })
  return line
}

function silence (): Timeline {
  const line = new Timeline({ queueCampaign: () => 3, mayRetry: to => to === two })
  line.arrives = () => false
  line.step('the links report nothing, and lose everything', 114, write)
  line.arrives = all
  line.step('the links work', 12)
  return line
}

function unwell (): Timeline {
  const line = new Timeline({ hasFollowerReads: false })
  line.step('member 3 has a full disk', 22, group => {
    group.at(3).fillDisk()
    write(group)
  })
  line.step('a transfer to it', 0, group => group.at(1).raft.leading!.transfer(three))
  line.step('a transfer to any but 2', 0, group => group.at(1).raft.leading!.transferToAny(member => member !== two))
  line.step('member 2 has a full disk too', 14, group => {
    group.at(2).fillDisk()
    write(group)
  })
  line.step('both have space again', 22, group => group.members.forEach(member => member.ready()))
  line.arrives = ({ kind }) => kind !== 'timeout-now'
  line.step('a transfer to any but 2, whose order is lost', 14, group => {
    return group.at(1).raft.leading!.transferToAny(member => member !== two)
  })
  line.arrives = all
  line.step('the leader becomes unfit, and stays awake', 66, group => {
    for (const member of group.members.values()) Object.assign(member, { isUnfit: (id: MemberId) => id === one })
    group.at(1).log.writable = false
    group.at(1).raft.wake()
    line.arrives = ({ kind }) => kind !== 'timeout-now'
  })
  return line
}

function move (): Timeline {
  const line = new Timeline({}, { configuration: { voters: [one, two], outgoing: [], learners: [] } })
  line.arrives = without(three)
  line.step('a move from 1 to the unreachable 3', 6, group => {
    group.at(1).raft.leading!.setTarget({ voters: [two, three], learners: [], generation: 1 })
  })
  line.arrives = all
  line.step('member 3 is reached', 12)
  line.step('the new leader restarts, and campaigns at once', 4, ({ leader }) => {
    leader!.restart()
    leader!.raft.campaignSoon()
  })
  return line
}

function slowDisks (): Timeline {
  const line = new Timeline({})
  const stall = (id: number, ticks: number): void => {
    const member = Object.assign(line.group.at(id), { synced: () => {} })
    line.step(`a write that the disk of member ${id} holds up`, ticks, write)
    Reflect.deleteProperty(member, 'synced')
    line.step('the disk has it', 4)
  }
  stall(1, 5)
  stall(2, 10)
  line.step('entries are only in the files, and member 3 is throttled', 5, group => {
    Object.assign(group.at(1), { isThrottled: (to: MemberId) => to === three, admit: () => 200 })
    group.at(1).log.memoryStart = group.at(1).log.endOffset + 2 as Offset
    for (let i = 0; i < 6; i++) write(group)
  })
  line.step('the throttle ends, but the link admits nothing', 2, group => {
    Object.assign(group.at(1), { isThrottled: undefined, admit: () => 0 })
  })
  line.step('the link admits two batches at a time', 4, group => Object.assign(group.at(1), { admit: () => 200 }))
  return line
}

function fullLeader (): Timeline {
  const line = new Timeline({}, {}, [1, 2, 3, 4, 5])
  line.arrives = message => message.kind !== 'timeout-now' && without(4 as MemberId)(message)
  line.step('member 4 misses a write, and 5 is reported down', 3, group => {
    write(group)
    group.at(1).raft.peerStatus(5 as MemberId, false)
  })
  line.arrives = ({ kind, to }) => kind !== 'timeout-now' && to < 4
  line.step("the leader's disk is full, and its offers are lost", 78, group => {
    Object.assign(group.at(1).log, { writable: false, full: true })
  })
  line.step('after a cut, it asks the most advanced voter', 0, group => group.at(1).raft.cut())
  return line
}

function slowVotes (): Timeline {
  const timing = { heartbeatTicks: 3, electionTicks: 3 }
  const line = new Timeline({ mayRetry: () => false }, { timing })
  line.arrives = message => without(one)(message) && message.kind !== 'voted'
  line.step('the leader dies, and the votes for member 2 do not arrive', 110, group => {
    group.at(1).crash()
    // Its timer stands still, so that only one member campaigns.
    Object.assign(group.at(3).raft, { tick: () => {} })
    line.report(one, false)
  })
  return line
}

function succession (): Timeline {
  const line = new Timeline({})
  line.arrives = without(three)
  line.step('member 3 misses two writes, and all are announced as in sync', 2, group => {
    for (const { raft } of group.members.values()) raft.inSync.announced = [one, two, three]
    for (let i = 0; i < 2; i++) write(group)
  })
  line.arrives = message => message.to !== three || message.kind !== 'append-entries' || message.batches.length === 0
  line.step('member 2 takes over, and member 3 gets no batches', 8, group => group.at(1).raft.leading!.transferToAny())
  line.arrives = all
  line.step('the leader deletes its log, and member 3 is reset', 12, group => {
    group.at(2).retainFrom(group.at(2).log.endOffset)
    write(group)
  })
  return line
}

export const timelines: Readonly<Record<string, () => { readonly lines: readonly string[] }>> = {
  losses: () => losses({}),
  'losses-without-follower-reads': () => losses({ hasFollowerReads: false }),
  'losses-beside-older-brokers': () => losses({ allRely: false }),
  reports: () => reports({}),
  'reports-beside-older-brokers': () => reports({ allRely: false }),
  silence,
  unwell,
  'slow-disks': slowDisks,
  'full-leader': fullLeader,
  'slow-votes': slowVotes,
  succession,
  move
}
