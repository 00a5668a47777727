/** Formats the output of `cluster status` as tables or as JSON. */
import { formatAddress } from '../../base/address.ts'
import { systemClock } from '../../base/clock.ts'
import { printable } from '../../base/text/printable.ts'
import { spanAsText } from '../../base/text/span.ts'
import { formatBytes } from '../../base/text/units.ts'
import type { BrokerStatus, ClusterStatus, Moving, Placed } from '../../client/admin/cluster-admin.ts'
import { isDrained } from '../../client/admin/move-outcomes.ts'
import {
  hiddenText,
  type PartitionMove,
  type PlacementStatus,
  type RebalanceProgress
} from '../../client/admin/rebalancer.ts'
import { type MoveWait, waitText } from '../../protocol/domain/placement/move-waits.ts'
import { commandLine, type TargetFlags } from '../command-line.ts'
import { type Disks, sizeAsText } from '../disk-sizes.ts'
import { printNote } from '../terminal/output.ts'
import { plural, Table, tableText } from '../terminal/table.ts'

/** The maximum number of partitions in a table. Further ones are only counted. */
const rowsMax = 50

interface Partitions {
  readonly placed: readonly Placed[]
  readonly moving: readonly Moving[]
}

function underReplicated (placed: readonly Placed[]): Placed[] {
  return placed.filter(({ replicas, inSync }) => replicas.some(id => !inSync.includes(id)))
}

const leaderless = (placed: readonly Placed[]): Placed[] => placed.filter(({ leader }) => leader < 0)

export function statusAsJson (
  status: ClusterStatus,
  placed: readonly Placed[],
  moving: readonly Moving[],
  disks?: Disks
): object {
  const { throttleTimeMs, errorCode, errorMessage, controllerId, voters, observers, brokers, ...rest } = status
  return {
    ...rest,
    controller: controllerId,
    quorum: {
      voters: voters.map(member => withLag(member, status)),
      observers: observers.map(member => withLag(member, status))
    },
    brokers: brokers.map(broker => ({
      ...broker,
      state: stateOf(broker, status),
      disk: disks?.get(broker.nodeId) ?? null
    })),
    leaderlessPartitions: leaderless(placed),
    underReplicatedPartitions: underReplicated(placed),
    moving
  }
}

/** @param listsInternal  whether partitions of internal topics are listed one by one, or only counted */
export function statusAsText (
  status: ClusterStatus,
  allPlaced: readonly Placed[],
  allMoving: readonly Moving[],
  listsInternal = false,
  disks?: Disks
): string {
  const { clusterId, controllerId, term, highWatermark, featureLevel, brokers, voters, observers } = status
  const internalTopics = new Set(allPlaced.filter(({ internal }) => internal).map(({ topic }) => topic))
  const select = (internal: boolean): Partitions => ({
    placed: allPlaced.filter(({ topic }) => internalTopics.has(topic) === internal),
    moving: allMoving.filter(({ topic }) => internalTopics.has(topic) === internal)
  })
  const { placed, moving } = listsInternal ? { placed: allPlaced, moving: allMoving } : select(false)
  const lines = [
    `cluster ${clusterId}  ${plural(brokers.length, 'broker')}  feature level ${featureLevel}`,
    printable(`controller ${nameOf(controllerId, brokers)}  term ${term}  high watermark ${highWatermark}`),
    countsAsText('', select(false)),
    ...internalTopics.size === 0
      ? []
      : [countsAsText(' of internal topics', select(true)) + (listsInternal ? '' : ' (--internal lists them)')],
    ...backupLines(status),
    brokerTable(status, disks),
    'members of the metadata group'
  ]
  const members = new Table(['broker', 'member', 'part', 'end offset', 'lag', 'last heard'])
  for (const [part, list] of [['voter', voters], ['learner', observers]] as const) {
    for (const member of list) {
      const { nodeId, memberId, endOffset, silentMs } = member
      members.push([
        nameOf(nodeId, brokers),
        memberId,
        nodeId === controllerId ? 'leader' : part,
        endOffset < 0 ? '' : endOffset,
        withLag(member, status).lag ?? '',
        nodeId === controllerId ? '' : lastContactText(silentMs)
      ])
    }
  }
  lines.push(members.toString())
  for (
    const [kind, list] of [['leaderless', leaderless(placed)], ['under-replicated', underReplicated(placed)]] as const
  ) {
    if (list.length === 0) continue
    const table = tableText(list.slice(0, rowsMax), {
      topic: row => row.topic,
      partition: row => row.partition,
      leader: row => row.leader < 0 ? 'none' : row.leader,
      replicas: row => row.replicas.join(' '),
      'in sync': row => row.inSync.join(' '),
      behind: ({ replicas, inSync }) => replicas.filter(id => !inSync.includes(id)).join(' ')
    })
    lines.push(`${kind} partitions`, table, ...more(list.length))
  }
  if (moving.length > 0) {
    const table = new Table(['topic', 'partition', 'will be on', 'come', 'go', 'waits for'])
    for (const { topic, partition, target, adding, removing, waitsFor } of moving.slice(0, rowsMax)) {
      const reason = waitsFor === undefined ? '' : waitText(waitsFor)
      table.push([topic, partition, target.join(' '), adding.join(' '), removing.join(' '), reason])
    }
    lines.push('moving partitions', table.toString(), ...more(moving.length))
  }
  return [...lines, ...fullDiskLines(brokers, allPlaced), ...waitLines(status)].join('\n')
}

/** A full replica can be in sync and can lead, so the counts of partitions do not show that writes have stopped. */
function fullDiskLines (brokers: readonly BrokerStatus[], placed: readonly Placed[]): string[] {
  const full = brokers.filter(({ isFull, fenced }) => isFull && !fenced).map(({ nodeId }) => nodeId)
  const down = brokers.filter(({ fenced }) => fenced).map(({ nodeId }) => nodeId)
  const stopped = placed.filter(({ replicas }) =>
    replicas.some(id => full.includes(id)) &&
    2 * replicas.filter(id => full.includes(id) || down.includes(id)).length >= replicas.length
  )
  if (stopped.length === 0) return []
  const names = full.map(id => nameOf(id, brokers)).join(', ')
  return [printable(
    `writes to ${plural(stopped.length, 'partition')} can fail, because too few replicas have disk space; ` +
      `free some on ${full.length === 1 ? 'broker' : 'brokers'} ${names}`
  )]
}

export const reasonText = (wait: MoveWait, { brokers }: ClusterStatus): string =>
  waitText(wait, id => nameOf(id, brokers))

/** Says why moves do not advance, including repairs and those that have not started. */
export const waitLines = (status: ClusterStatus): string[] =>
  status.waitingMoves.map(({ count, ...wait }) =>
    `${plural(count, 'move')} ${count === 1 ? 'waits' : 'wait'} for ${reasonText(wait, status)}` +
    (status.reassigning === 0 ? ' (planned, not begun)' : '')
  )

/** A waiting or planned move looks like a repair, but it needs a leader to copy from. */
export function noteLostFolders ({ waitingMoves }: ClusterStatus): void {
  if (!waitingMoves.some(({ cause }) => cause === 'lost')) return
  printNote(
    'note: if a partition had most of its replicas in a lost data folder, no move can repair it, and it stays ' +
      'without a leader until you rebuild its topic; see docs/operations/damaged-data.md#rebuild-a-topic'
  )
}

function countsAsText (whose: string, { placed, moving }: Partitions): string {
  return `${plural(placed.length, 'partition')}${whose}: ${leaderless(placed).length} without a leader, ${
    underReplicated(placed).length
  } under-replicated, ${moving.length} moving`
}

function backupLines ({ lastBackup }: ClusterStatus): string[] {
  if (lastBackup === null) return []
  const { id, createdMs, bytes } = lastBackup
  const age = spanAsText(Math.max(0, systemClock.wallMs() - createdMs))
  return [printable(`last backup ${id}  ${age} ago  ${formatBytes(bytes)}`)]
}

function brokerTable (status: ClusterStatus, disks: Disks | undefined): string {
  return tableText(status.brokers, {
    id: broker => broker.nodeId,
    name: broker => broker.name,
    clients: ({ host, port }) => formatAddress({ host, port }),
    brokers: ({ raftHost, raftPort }) => raftPort === 0 ? '' : formatAddress({ host: raftHost, port: raftPort }),
    rack: broker => broker.rack ?? '',
    state: broker =>
      stateOf(broker, status) + (broker.unfit ? `, unfit (${broker.unfit})` : broker.isFull ? ', full' : ''),
    partitions: broker => broker.replicas,
    leads: broker => broker.leaders,
    behind: broker => broker.behind,
    'last heard': broker => lastContactText(broker.silentMs),
    'disk free': broker => sizeAsText(disks?.get(broker.nodeId)?.freeBytes)
  })
}

/** Lists what one failure would stop, each with its remedy, and the progress of a rebalance. */
export function placementLines (placement: PlacementStatus, target: TargetFlags): string[] {
  const { exposedPartitions: exposed, exposedVoters: voters, unreplicatedTopics: topics } = placement
  const lines = progressLines(placement.rebalance)
  if (placement.hiddenPartitions !== undefined) lines.push(hiddenText('this status', placement.hiddenPartitions))
  const command = (flags = ''): string => commandLine(`cluster rebalance${flags}`, target)
  if (placement.hasTwoVoters === true) {
    lines.push(
      'the loss of either of the two voters would leave no controller; add a third broker, or drain one of them'
    )
  }
  if (voters !== null) {
    lines.push(printable(
      `the loss of rack ${voters.rack} would leave no controller, because it has the voters ` +
        `${voters.brokers.join(' ')}; they are spread once all brokers are up`
    ))
  }
  if (exposed.length > 0) {
    const table = new Table(['topic', 'partition', 'replicas', 'depends on rack'])
    for (const { topic, partition, replicas, rack } of exposed.slice(0, rowsMax)) {
      table.push([topic, partition, replicas.join(' '), rack])
    }
    const headline = `the loss of one rack would stop ${plural(exposed.length, 'partition')}; see ${command()}`
    lines.push(headline, table.toString(), ...more(exposed.length))
  }
  if (topics.length > 0) {
    lines.push(
      `${plural(topics.length, 'topic')} with only one replica: ${topics.slice(0, rowsMax).join(', ')}`,
      ...more(topics.length),
      `topics grow by themselves unless their replicas were chosen; for any that stay, see ${command(' --replicas 3')}`
    )
  }
  return lines
}

export function progressLines ({ total, left, bytesPerSecond }: RebalanceProgress): string[] {
  const throttle = bytesPerSecond === 0 ? '' : `, throttled to ${formatBytes(bytesPerSecond)} per second`
  if (left === 0) return throttle === '' ? [] : [`partitions are moving${throttle}`]
  return [`a rebalance is running: ${left} of ${plural(total, 'move')} left${throttle}`]
}

/** A move that an operator has named has no size. */
export type Move = Omit<PartitionMove, 'bytes'> & { readonly bytes?: number }

export function planAsText (moves: readonly Move[]): string {
  const table = new Table(['topic', 'partition', 'from', 'to', ...moves[0]?.bytes === undefined ? [] : ['copies']])
  for (const { topic, partition, from, to, bytes } of moves.slice(0, rowsMax)) {
    table.push([topic, partition, from.join(' '), to.join(' '), ...bytes === undefined ? [] : [formatBytes(bytes)]])
  }
  return [table.toString(), ...more(moves.length)].join('\n')
}

export const nameOf = (id: number, brokers: readonly BrokerStatus[]): string => {
  const name = brokers.find(({ nodeId }) => nodeId === id)?.name
  return id < 0 ? 'none' : name === undefined ? String(id) : `${id} (${name})`
}

/** A new controller waits for a whole session before it marks a broker as down. */
function stateOf (broker: BrokerStatus, status: ClusterStatus): string {
  const { fenced, draining, leaving, silentMs } = broker
  const drain = isDrained(broker, status) ? 'drained' : 'draining'
  const states = [...fenced ? ['down'] : [], ...draining ? [drain] : [], ...leaving && !fenced ? ['stopping'] : []]
  return states.join(', ') || (silentMs < 0 ? 'unreachable' : 'up')
}

function withLag<Member extends { readonly endOffset: number }> (
  member: Member,
  { voters, observers }: ClusterStatus
): Member & { readonly lag: number | null } {
  const end = Math.max(...[...voters, ...observers].map(({ endOffset }) => endOffset))
  return { ...member, lag: member.endOffset < 0 ? null : end - member.endOffset }
}

function lastContactText (silentMs: number): string {
  if (silentMs < 0) return 'not by this controller'
  return silentMs < 1000
    ? 'now'
    : silentMs < 120_000
    ? `${Math.round(silentMs / 1000)} s ago`
    : `${Math.round(silentMs / 60_000)} min ago`
}

const more = (count: number): string[] => count > rowsMax ? [`… and ${count - rowsMax} more (--json shows all)`] : []
