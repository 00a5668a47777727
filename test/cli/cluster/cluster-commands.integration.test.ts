/** Tests the cluster commands against a fake controller. Most cases run in-process, which is faster. */
import t, { type Test } from 'tap'
import type { Message } from '../../../src/base/effect.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { featureRange } from '../../../src/protocol/domain/versions.ts'
import {
  type AnyMessage,
  brokerImage,
  clusterImage,
  networkId,
  NetworkKit,
  partitionImage,
  topic,
  topicId
} from '../../net/network-kit.ts'
import { type Output, runHere } from '../in-process.ts'
import { ringmq } from '../kit.ts'

const fine = { errorCode: ErrorCode.NONE, errorMessage: null }
const noPlan = { total: 0, left: 0, bytesPerSecond: 0, surplusVoters: 0, moves: [] }
const brokers = [
  brokerImage(1, { rack: 'a' }),
  brokerImage(2, { rack: 'b' }),
  brokerImage(3),
  brokerImage(4),
  brokerImage(5, { fenced: true })
]
const replicas = [[1, 2], [2, 3], [3, 1], [1, 2], [2, 3], [3, 1]]
const images = replicas.map((replicas, i) =>
  partitionImage({ leader: replicas[0]!, replicas, isr: i === 4 ? [2] : replicas })
)
const status = {
  kind: 'quorum-described',
  ...fine,
  leader: 2,
  term: 7,
  highWatermark: 120,
  voters: [1, 2, 3].map(nodeId => ({
    member: nodeId + 100,
    nodeId,
    directoryId: 'd',
    endOffset: nodeId === 3 ? 100 : 120,
    silentMs: nodeId === 2 ? -1 : 30
  })),
  observers: [{ member: 104, nodeId: 4, directoryId: 'd', endOffset: -1, silentMs: 5000 }],
  brokers: brokers.map(broker => ({
    ...broker,
    draining: broker.nodeId === 4,
    leaving: false,
    replicas: 4,
    leaders: 2,
    behind: broker.nodeId === 3 ? 1 : 0,
    silentMs: broker.fenced ? 400_000 : 20
  })),
  featureLevel: 1,
  partitions: 6,
  leaderless: 0,
  underReplicated: 1,
  reassigning: 0
}

interface Played {
  readonly run: (...args: string[]) => Promise<Output>
  /** The changes that were requested from the controller. */
  readonly requested: AnyMessage[]
  readonly address: string
}

/** @param polls  how often a move is seen on its way; a drain empties its broker at once unless this is Infinity */
async function play (
  t: Test,
  { polls = 0, elections = fine, raising = fine, names = {} }: {
    raising?: typeof fine | { errorCode: number, errorMessage: string }
    polls?: number
    elections?: { errorCode: number, errorMessage: string | null }
    names?: Record<number, string>
  } = {}
): Promise<Played> {
  const requested: AnyMessage[] = []
  let moving: AnyMessage['partitions'] = []
  let present = images
  const drained = new Set<number>()
  const kit = await NetworkKit.open(t, {
    images,
    cluster: clusterImage(brokers),
    controller: (message, out) => {
      const respond = (fields: object): void =>
        out.tell(message.replyTo, { correlation: message.correlation, ...fields } as unknown as Message)
      const { replyTo, correlation, ...request } = message
      const place = (replicasOf: (before: readonly number[], partition: number) => readonly number[]): void => {
        present = present.map((image, index) =>
          partitionImage({ ...image, replicas: replicasOf(image.replicas, index) })
        )
        const topics = [{ name: topic, id: topicId, config: {}, partitions: present }]
        out.tell(replyTo, { kind: 'metadata-changed', topics, deleted: [], cluster: null } as Message)
      }
      const start = (moves: AnyMessage[]): void => {
        if (polls <= 0 || moves.length === 0) return
        place((before, index) => moves.find(({ partition }) => partition === index)?.replicas ?? before)
        moving = moves.map(({ topic, partition, replicas }) => ({
          topic,
          partition,
          replicas,
          adding: replicas,
          removing: []
        }))
      }
      const changesNothing = ['describe-quorum', 'list-reassignments', 'admit-broker'].includes(message.kind) ||
        (message.kind === 'rebalance' && message.moves.length === 0)
      if (!changesNothing) requested.push(request)
      switch (message.kind) {
        case 'describe-quorum':
          respond({
            ...status,
            brokers: status.brokers.map(broker => ({
              ...broker,
              name: names[broker.nodeId] ?? broker.name,
              ...drained.has(broker.nodeId) && { draining: true, replicas: 0 }
            }))
          })
          break
        case 'list-reassignments':
          respond({ kind: 'reassignments-listed', ...fine, partitions: moving })
          if (moving.length > 0 && --polls <= 0) moving = []
          break
        case 'alter-reassignments':
          respond({
            kind: 'reassignments-altered',
            ...fine,
            results: message.partitions.map(({ topic, partition }: AnyMessage) => ({ topic, partition, ...fine }))
          })
          start(message.partitions)
          break
        case 'rebalance':
          respond({ kind: 'rebalance-described', ...fine, ...noPlan })
          start(message.moves)
          break
        case 'admit-broker':
          respond({ kind: 'admission-decided', ...fine, errorCode: ErrorCode.BROKER_ID_NOT_REGISTERED, nodeId: -1 })
          break
        case 'elect-leaders':
          if (elections === fine) {
            const { partition, replicas } = requested.at(-2)!.partitions[0]
            present = present.with(partition, partitionImage({ ...present[partition], leader: replicas[0] }))
            place(before => before)
          }
          respond({
            kind: 'elections-held',
            ...fine,
            results: message.partitions.map(({ topic, partition }: AnyMessage) => ({ topic, partition, ...elections }))
          })
          break
        case 'drain-broker':
          if (message.drain) drained.add(message.nodeId)
          if (message.drain && polls !== Infinity) place(before => before.filter(id => id !== message.nodeId))
          respond({ kind: 'broker-drained', ...fine, partitionsLeft: 4 })
          break
        case 'finalize-feature':
          respond({ kind: 'feature-answered', ...raising, level: message.level })
          break
        case 'remove-broker':
          respond({
            kind: 'broker-removed',
            errorCode: ErrorCode.INVALID_REQUEST,
            errorMessage: 'broker 3 holds 4 replicas: drain it first'
          })
          break
      }
    }
  })
  // `status` asks each broker for its disk, so all of them get this server's address.
  const [host, port] = kit.address.split(':') as [string, string]
  const cluster = clusterImage(brokers.map(broker => ({ ...broker, host, port: Number(port) })))
  kit.system.tell(networkId, { kind: 'metadata-changed', topics: [], deleted: [], cluster } as unknown as Message)
  return {
    run: async (...args) => await runHere(t, ['cluster', ...args, '--broker', kit.address]),
    requested,
    address: kit.address
  }
}

t.test('upgrade raises the level, or names the broker that is in the way', async t => {
  const { run, requested } = await play(t)
  const [kind, level] = ['finalize-feature', featureRange.max]
  t.match(await run('upgrade', '--dry-run'), {
    code: 0,
    stdout: `the cluster works at feature level 1, and all brokers can work at ${level}\n`
  })
  t.match(await run('upgrade'), { code: 0, stdout: `the cluster works at feature level ${level}\n` })
  t.same(JSON.parse((await run('upgrade', '--json')).stdout), { featureLevel: level, possibleLevel: level })
  t.match(requested, [
    { kind, level, validateOnly: true },
    { kind, level, validateOnly: false },
    { kind, level, validateOnly: false }
  ])
  const old = await play(t, {
    raising: { errorCode: ErrorCode.FEATURE_UPDATE_FAILED, errorMessage: 'broker broker-3 works up to level 1' }
  })
  t.match(await old.run('upgrade'), { code: 7, stderr: /broker broker-3 works up to level 1/ })
})

t.test("status: brokers, the controller's group, and what is missing", async t => {
  const { run } = await play(t)
  const shown = await run('status')
  t.match(shown, { code: 0, stderr: '' })
  const text = shown.stdout
  t.match(
    text,
    /^cluster c {2}5 brokers {2}feature level 1\ncontroller 2 \(broker-2\) {2}term 7 {2}high watermark 120\n6 partitions: 0 without a leader, 1 under-replicated, 0 moving\n/
  )
  t.match(text, /│ 1 +│ broker-1 │ host-1:9001 │ raft-1:8001 │ a +│ up +│ 4 +│ 2 +│ 0 +│ now +│/)
  t.match(text, /│ 4 +│ broker-4 .*│ draining +│/)
  t.match(text, /│ 5 +│ broker-5 .*│ down +│.*│ 7 min ago +│/)
  t.match(text, /│ 2 \(broker-2\) │ 102 +│ leader +│ 120 +│ 0 +│/)
  t.match(text, /│ 3 \(broker-3\) │ 103 +│ voter +│ 100 +│ 20 +│ now +│/)
  t.match(text, /│ 4 \(broker-4\) │ 104 +│ learner +│ +│ +│ 5 s ago +│/)
  t.match(text, /under-replicated partitions\n[\s\S]*│ t +│ 4 +│ 2 +│ 2 3 +│ 2 +│ 3 +│/)
  const json = JSON.parse((await run('status', '--json')).stdout)
  t.match(json, {
    clusterId: 'c',
    controller: 2,
    term: 7,
    quorum: { voters: [{ lag: 0 }, {}, { nodeId: 3, lag: 20 }], observers: [{ lag: null }] },
    moving: []
  })
  t.strictSame(json.underReplicatedPartitions, [{
    topic,
    partition: 4,
    internal: false,
    replicas: [2, 3],
    leader: 2,
    inSync: [2]
  }])
  t.strictSame(json.brokers.map(({ state }: { state: string }) => state), ['up', 'up', 'up', 'draining', 'down'])
})

t.test('add: a broker gets its share, in as few moves as that takes', async t => {
  const { run, requested } = await play(t, { polls: 3 })
  const planned = await run('add', 'broker-4', '--dry-run')
  t.match(planned.stdout, /^broker 4 \(broker-4\) gets a replica of 3 partitions\n[\s\S]*│ t +│ \d +│/)
  t.strictSame(requested, [])
  const added = await run('add', '4', '--wait')
  t.match(added, { code: 0, stdout: /moved 3 partitions\n$/ })
  t.strictSame(requested[0], { kind: 'drain-broker', nodeId: 4, drain: false }, 'it was draining')
  const moves = requested[1]!.moves as Array<{ topic: string, partition: number, replicas: number[] }>
  t.equal(moves.length, 3)
  for (const { partition, replicas: to } of moves) {
    t.equal(to.filter(id => replicas[partition]!.includes(id)).length, 1, 'one of two stays')
  }
  t.match(await run('add', '5'), { code: 7, stderr: /^ringmq: broker 5 \(broker-5\) is down; start it first\n$/ })
  t.match(await run('add', 'broker-9'), {
    code: 4,
    stderr:
      /^ringmq: there is no broker broker-9 in the cluster, only 1 \(broker-1\), .*; did you mean broker-\d\?; a broker joins when it starts .*\n$/
  })
})

t.test('drain: the controller empties a broker; the plan shows where things could go', async t => {
  const { run, requested } = await play(t)
  const planned = await run('drain', '3', '--dry-run', '--json')
  const { moves } = JSON.parse(planned.stdout)
  t.equal(moves.length, 4)
  for (const { from, to } of moves) {
    t.ok(from.includes(3) && !to.includes(3) && !to.includes(4) && !to.includes(5) && new Set(to).size === 2)
  }
  t.strictSame(requested, [])
  t.match(
    (await run('drain', 'broker-3')).stdout,
    /^broker 3 \(broker-3\) gives up its replicas of 4 partitions[\s\S]*the controller moves them/
  )
  t.match(
    (await run('drain', '3', '--wait')).stdout,
    /broker 3 \(broker-3\) is empty: it can be stopped, and then removed with: npm run -s ringmq -- cluster remove 3 --broker \S+\n$/
  )
  t.match(await run('drain', '3', '--undo', '--dry-run'), { code: 0, stdout: /would take partitions again/ })
  t.strictSame(requested, Array(2).fill({ kind: 'drain-broker', nodeId: 3, drain: true }), 'the polls change nothing')
  t.match(await run('drain', '3', '--undo'), { code: 0, stdout: 'broker 3 (broker-3) takes partitions again\n' })
  t.strictSame(requested.at(-1), { kind: 'drain-broker', nodeId: 3, drain: false })
  t.match(await run('remove', '3'), {
    code: 7,
    stderr: /^ringmq: the broker rejected the request: broker 3 holds 4 replicas: drain it first \(INVALID_REQUEST\)\n$/
  })
})

t.test('a word that is the number of one broker and the name of another chooses neither', async t => {
  const { run, requested } = await play(t, { names: { 1: '3', 2: '2', 3: '1' } })
  for (const args of [
    ['drain', '1'],
    ['add', '1'],
    ['remove', '1'],
    ['move', topic, '0', '--to', '2,1'],
    ['transfer-leader', topic, '0', '--to', '1']
  ]) {
    t.match(await run(...args), {
      code: 2,
      stderr: /^ringmq: "1" may be either of two brokers, 1 \(3\), 3 \(1\); add --id .*--name/
    }, args.join(' '))
  }
  t.strictSame(requested, [])
  t.match(await run('drain', '--id', '1', '--undo'), { code: 0, stdout: /^broker 1 \(3\) takes/ })
  t.match(await run('drain', '--name=1', '--undo'), { code: 0, stdout: /^broker 3 \(1\) takes/ })
  t.match(await run('drain', '2', '--undo'), { code: 0, stdout: /^broker 2 \(2\) takes/ })
  t.match(await run('move', topic, '0', '--to', '2,1', '--name', '--dry-run'), { code: 0, stdout: /│ 1 2 +│ 2 3 +│/ })
  t.match(
    await run('drain', '3', '--id', '--wait'),
    { code: 0, stdout: /cluster remove --id 3 / },
    'the printed command names the same broker'
  )
  t.match(await run('drain', '5', '--name'), { code: 4, stderr: /no broker with the name 5/ })
  t.match(await run('drain', '5', '--name', '--id'), { code: 2, stderr: /exclude each other/ })
})

t.test('a wait ends, the move does not', async t => {
  const { run } = await play(t, { polls: Infinity })
  t.match(await run('drain', '3', '--wait', '--wait-timeout', '1s'), {
    code: 6,
    stderr:
      /^ringmq: 4 of 4 are still moving after 1s; the cluster continues to move them; see npm run -s ringmq -- cluster status --broker \S+\n$/
  })
  t.match(await run('drain', '3', '--wait', '--wait-timeout', 'soon'), {
    code: 2,
    stderr: /^ringmq: --wait-timeout: "soon" is not allowed/
  })
})

t.test('move', async t => {
  const { run, requested } = await play(t, { polls: 2 })
  t.match(await run('move', topic, '0', '--to', 'broker-4,2', '--wait'), {
    code: 0,
    stdout: /^t\/0 moves\n[\s\S]*│ t +│ 0 +│ 1 2 +│ 4 2 │[\s\S]*moved 1 partition\n$/
  })
  t.strictSame(requested, [{
    kind: 'alter-reassignments',
    partitions: [{ topic, partition: 0, replicas: [4, 2] }],
    allowReplicationFactorChange: true
  }])
  t.match(await run('move', topic, '0', '--to', '4,2'), { code: 0, stdout: 't/0 is on 4 2 already\n' })
  t.match(await run('move', topic, '0', '--cancel', '--dry-run'), { code: 0, stdout: /would be cancelled/ })
  t.match(await run('move', topic, '0', '--to', '1,2', '--wait', '--wait-timeout', 'soon'), { code: 2 })
  t.equal(requested.length, 1)
  t.match(await run('move', topic, '0', '--cancel'), { code: 0 })
  t.match(requested[1], { partitions: [{ topic, partition: 0, replicas: null }] })
  for (
    const [args, code, stderr] of [
      [['0', '--to', '1,1'], 2, /distinct brokers/],
      [['0', '--to', '1,9'], 4, /no broker 9/],
      [['6', '--to', '1'], 4, /has partitions 0 to 5, not 6/],
      [['x', '--to', '1'], 2, /partition: "x" is not allowed/],
      [['0', '--to', '1'], 2, /has \d replicas, and would keep only 1; .* --replicas 1/],
      [['0', '--to', '1', '--replicas', '2'], 2, /--replicas must be the number of brokers that are named, 1/],
      [['0'], 2, /either --to BROKER,… or --cancel/],
      [['0', '--to', '1', '--cancel'], 2, /either --to/]
    ] as const
  ) t.match(await run('move', topic, ...args), { code, stderr }, args.join(' '))
  t.match(await run('move', topic, '0', '--to', '1', '--replicas', '1'), { code: 0 })
  t.match(await run('move', 'nowhere', '0', '--to', '1'), { code: 4, stderr: /^ringmq: there is no topic nowhere/ })
})

t.test('transfer-leader: the new leader becomes the preferred one, so that it stays', async t => {
  const { run, requested } = await play(t)
  t.match(await run('transfer-leader', topic, '0', '--to', '2'), { code: 0, stdout: 'broker 2 (broker-2) leads t/0\n' })
  t.match(requested, [
    {
      kind: 'alter-reassignments',
      partitions: [{ topic, partition: 0, replicas: [2, 1] }],
      allowReplicationFactorChange: false
    },
    { kind: 'elect-leaders', preferred: true, partitions: [{ topic, partition: 0 }] }
  ])
  t.match(await run('transfer-leader', topic, '0', '--to', '3'), {
    code: 7,
    stderr: /^ringmq: broker 3 \(broker-3\) has no replica of t\/0, which is on 1 2; give it one first/
  })
  t.match(await run('transfer-leader', topic, '0'), { code: 2, stderr: /--to BROKER/ })
  const content = await play(t, { elections: { errorCode: ErrorCode.ELECTION_NOT_NEEDED, errorMessage: 'it leads' } })
  t.match(await content.run('transfer-leader', topic, '0', '--to', '1'), {
    code: 0,
    stdout: 'broker 1 (broker-1) leads t/0 already\n'
  })
  t.equal(content.requested.length, 1, 'the order is as it should be')
  const behind = await play(t, {
    elections: { errorCode: ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE, errorMessage: 'no' }
  })
  t.match(await behind.run('transfer-leader', topic, '4', '--to', '3'), {
    code: 7,
    stderr:
      /^ringmq: broker 3 \(broker-3\) cannot lead t\/4 now: it is down, unfit or behind; it will lead when it can\n$/
  })
})

t.test('as a program of its own; help and mistakes', async t => {
  const { address } = await play(t)
  t.match((await ringmq(['cluster', 'status', '-broker', address])).stdout.toString(), /^cluster c {2}5 brokers/)
  t.match((await ringmq(['cluster', '--help'])).stdout.toString(), /transfer-leader/)
  t.match(await ringmq(['cluster', 'stats']), { code: 2, stderr: /unknown command 'stats'/ })
  t.match(await ringmq(['cluster', 'status', '--broker', '127.0.0.1:1']), {
    code: 5,
    stderr: /^ringmq: cannot reach 127\.0\.0\.1:1 /
  })
})
