/** The endpoints for the cluster, its brokers, and the placement of replicas. */
import * as v from 'valibot'
import {
  byteRate,
  doc,
  dryRun,
  incomplete,
  int32,
  known,
  page,
  paging,
  search,
  seen,
  setting,
  whole
} from './common.ts'
import { endpoint, type Shape } from './endpoint.ts'
import { ofPartition } from './topics.ts'

const ofBroker = { id: int32() }

const brokerFields = {
  id: v.number(),
  name: v.string(),
  host: v.string(),
  port: v.number(),
  rack: v.nullable(v.string()),
  state: doc(
    v.picklist(['up', 'down', 'draining', 'drained', 'stopping', 'unknown']),
    'A `drained` broker may be stopped.'
  ),
  unfit: doc(
    v.nullable(v.string()),
    'Why it is unfit to lead: `disk`, `space`, `clock`, `archive`, `cut` or `flapping`.'
  ),
  isController: v.boolean(),
  isVoter: doc(v.boolean(), 'If no controller responds, this is the last known state.'),
  replicas: known,
  leaders: known,
  behind: doc(known, 'The number of its replicas that are not in sync.'),
  version: v.nullable(v.string()),
  startedMs: known,
  threads: v.array(v.object({ index: v.number(), connections: v.number(), busy: doc(known, 'From 0 to 1.') })),
  memory: v.nullable(v.object({
    limitBytes: v.number(),
    budgetBytes: doc(v.number(), 'Above this, the broker refuses new state.'),
    usedBytes: doc(v.number(), 'It is 0 for an embedded broker, which does not measure its memory.'),
    uses: doc(v.array(v.object({ use: v.string(), bytes: v.number() })), 'Estimates, as in `ringmq_memory_use_bytes`.')
  })),
  disk: v.nullable(v.object({ path: v.string(), totalBytes: v.number(), freeBytes: v.number() }))
}
export const broker = v.object(brokerFields)
export type Broker = Shape<typeof broker>

export const move = v.object({
  topic: v.string(),
  partition: v.number(),
  from: v.array(v.number()),
  to: doc(v.array(v.number()), 'The preferred leader comes first.'),
  bytes: doc(v.optional(v.number()), 'The bytes to copy, in the plans of drains, fills and rebalances.')
})
export type Move = Shape<typeof move>

const plan = v.object({ executed: v.boolean(), moves: v.array(move) })

const previewed = v.optional(
  doc(v.array(v.strictObject(move.entries)), 'The `moves` of a preview. Exactly these start, or the code is CHANGED.')
)

const hiddenPartitions = v.optional(
  doc(v.number(), 'Present if that many partitions are left out, because the caller may not describe their topics.')
)
const clusterPlan = v.object({ ...plan.entries, hiddenPartitions })
const coverage =
  'It covers the topics that the caller may describe, and `hiddenPartitions` counts the other partitions.'

export const getCluster = endpoint({
  method: 'GET',
  path: '/cluster',
  summary: 'Describe the cluster',
  right: 'Describe on the cluster',
  response: v.object({
    id: v.nullable(v.string()),
    controller: known,
    featureLevel: known,
    brokers: v.number(),
    brokersUp: v.number(),
    partitions: known,
    leaderless: known,
    underReplicated: known,
    reassigning: known,
    lastBackup: doc(
      v.nullable(v.object({ id: v.string(), createdMs: v.number(), bytes: v.number() })),
      'The newest backup that has finished, or null if none is known.'
    ),
    incomplete
  })
})

export const listBrokers = endpoint({
  method: 'GET',
  path: '/brokers',
  summary: 'List brokers with their threads and disks',
  right: 'Describe on the cluster',
  query: paging(),
  response: page(broker, { total: v.number() })
})

export const getBroker = endpoint({
  method: 'GET',
  path: '/brokers/:id',
  summary: 'Describe a broker with its settings',
  right: 'Describe on the cluster; DescribeConfigs for the settings',
  params: ofBroker,
  response: v.object({ ...brokerFields, settings: v.array(setting), incomplete })
})

export const removeBroker = endpoint({
  method: 'DELETE',
  path: '/brokers/:id',
  summary: 'Remove a broker that is drained and stopped',
  right: 'Alter on the cluster',
  params: ofBroker
})

export const admitBroker = endpoint({
  method: 'POST',
  path: '/brokers/:id/admit',
  summary: 'Let a removed broker join again with its data folder',
  right: 'Alter on the cluster',
  params: ofBroker
})

export const drainBroker = endpoint({
  method: 'POST',
  path: '/brokers/:id/drain',
  summary: 'Move all replicas off a broker, or preview that',
  description: 'The controller moves all partitions, a few at a time, so its choices can differ from the preview. ' +
    'That shows the topics that the caller may describe, and `hiddenPartitions` counts the other partitions.',
  right: 'Alter on the cluster',
  params: ofBroker,
  query: { seen: seen("the `topics` in the preview's moves, as a sorted list") },
  body: v.strictObject({ dryRun }),
  response: clusterPlan
})

export const stopDraining = endpoint({
  method: 'DELETE',
  path: '/brokers/:id/drain',
  summary: 'Let a broker take replicas again',
  right: 'Alter on the cluster',
  params: ofBroker
})

export const fillBroker = endpoint({
  method: 'POST',
  path: '/brokers/:id/fill',
  summary: 'Move a fair share of the replicas to a broker, or preview that',
  description: coverage,
  right: 'Alter on the cluster',
  params: ofBroker,
  body: v.strictObject({ moves: previewed, dryRun }),
  response: clusterPlan
})

const moveWait = v.object({
  cause: doc(v.string(), 'One of down, lost, full, disk, cut, unfit, stalled, leader, broker and place.'),
  broker: doc(v.number(), 'The broker that the move waits for, or -1.'),
  text: doc(v.string(), 'The same in words.')
})

export const getPlacement = endpoint({
  method: 'GET',
  path: '/cluster/placement',
  summary: 'Show what the loss of one rack or broker would stop, and the progress of a rebalance',
  description: coverage,
  right: 'Describe on the cluster',
  response: v.object({
    exposedPartitions: doc(
      v.array(v.object({ topic: v.string(), partition: v.number(), replicas: v.array(v.number()), rack: v.string() })),
      'The partitions that one rack could stop although the cluster has racks enough.'
    ),
    exposedVoters: doc(
      v.nullable(v.object({ rack: v.string(), brokers: v.array(v.number()) })),
      'The voters in a rack whose loss would leave no controller.'
    ),
    unreplicatedTopics: doc(v.array(v.string()), 'The topics with one replica, if there are brokers for three.'),
    rebalance: doc(
      v.nullable(v.object({ total: v.number(), left: v.number(), bytesPerSecond: v.number() })),
      'The moves of the running rebalance, and the throttle of all moves; 0 for none. Null without a controller.'
    ),
    waitingMoves: doc(
      v.optional(v.array(v.object({ ...moveWait.entries, count: v.number() }))),
      'The moves that do not advance, counted by their reason.'
    ),
    hasTwoVoters: doc(v.optional(v.boolean()), 'Whether the loss of either of two voters would leave no controller.'),
    hiddenPartitions,
    incomplete
  })
})

export const rebalance = endpoint({
  method: 'POST',
  path: '/cluster/rebalance',
  summary: 'Spread all partitions evenly over racks and brokers, or preview that',
  description: `The controller paces the moves. During a rebalance, the plan holds only further moves. ${coverage}`,
  right: 'Alter on the cluster',
  body: v.strictObject({
    replicas: doc(v.optional(whole(1, 7)), 'Gives this many replicas to the partitions that have fewer.'),
    throttle: doc(
      v.optional(byteRate),
      'The bytes per second that a broker may send or receive for moves, such as 50MB. 0 removes the limit.'
    ),
    moves: previewed,
    dryRun
  }),
  response: v.object({
    ...clusterPlan.entries,
    bytes: v.number(),
    surplusVoters: doc(v.number(), 'The number of brokers that stop voting on the metadata.'),
    absentBrokers: doc(v.array(v.number()), 'The unavailable brokers, which neither get nor lose replicas.'),
    ignoredThrottle: doc(v.optional(v.string()), 'Why the throttle does not apply, if it does not.')
  })
})

export const cancelRebalance = endpoint({
  method: 'DELETE',
  path: '/cluster/rebalance',
  summary: 'End a rebalance, and take back its unfinished moves',
  right: 'Alter on the cluster',
  query: { seen: seen("the rebalance's `total`") }
})

const throttle = v.object({
  bytesPerSecond: doc(v.number(), 'What a broker may send or receive for moves; 0 for no limit.')
})

export const getThrottle = endpoint({
  method: 'GET',
  path: '/cluster/throttle',
  summary: 'Show the throttle of all moves',
  right: 'Describe on the cluster',
  response: throttle
})

export const setThrottle = endpoint({
  method: 'PUT',
  path: '/cluster/throttle',
  summary: 'Change the throttle of all moves, and nothing else',
  description: 'A throttle ends with the last move, so the response has 0 if nothing is moving.',
  right: 'Alter on the cluster',
  query: { seen: seen('`bytesPerSecond`') },
  body: v.strictObject({ bytesPerSecond: doc(byteRate, 'A rate such as 50MB. 0 removes the limit.') }),
  response: throttle
})

const listedMove = v.object({
  ...move.entries,
  progress: doc(known, 'The share of the bytes that the new replicas have, from 0 to 1.'),
  waitsFor: doc(v.optional(moveWait), 'Why the move does not advance, if it does not.')
})
export type ListedMove = Shape<typeof listedMove>

export const listMoves = endpoint({
  method: 'GET',
  path: '/moves',
  summary: 'List the partitions that are moving',
  right: 'Describe on the cluster',
  query: { search, ...paging() },
  response: page(listedMove, { total: v.number() })
})

export const movePartition = endpoint({
  method: 'PUT',
  path: '/moves/:topic/:partition',
  summary: 'Move a partition to other brokers, or preview that',
  right: 'Alter on the cluster, and Describe on the topic',
  params: ofPartition,
  query: { seen: seen("the preview's `from`") },
  body: v.strictObject({
    to: v.pipe(v.array(int32()), v.minLength(1), v.maxLength(100)),
    replicas: v.optional(doc(int32(), 'The number of brokers in `to`. Required if the partition has more replicas.')),
    dryRun
  }),
  response: plan
})

export const cancelMove = endpoint({
  method: 'DELETE',
  path: '/moves/:topic/:partition',
  summary: 'Cancel the move of a partition',
  description: 'It is refused for a move off a broker that is draining.',
  right: 'Alter on the cluster',
  params: ofPartition,
  query: { seen: seen("the move's `to`") }
})

export const transferLeader = endpoint({
  method: 'PUT',
  path: '/topics/:topic/partitions/:partition/leader',
  summary: 'Make a replica the preferred leader, and elect it',
  right: 'Alter on the cluster, and Describe on the topic',
  params: ofPartition,
  query: { seen: seen("the partition's `leader`") },
  body: v.strictObject({ broker: int32() })
})
