/**
 * The control: the same clients beside a frozen broker of Apache Kafka. As in RingMQ, each of the three brokers is a
 * controller too, and every partition has three replicas. Kafka keeps its default timeouts. The SDK takes no part,
 * because its load needs delayed messages and jobs.
 */
import assert from 'node:assert/strict'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { byTopic } from '../../../../src/client/cluster/by-topic.ts'
import { apis } from '../../../../src/protocol/apis.ts'
import { transactionsTopic } from '../../../../src/protocol/domain/internal-topics.ts'
import { ClusterClient } from '../../../support/cluster-client.ts'
import { freePort } from '../../../support/ports.ts'
import type { Server } from '../../../support/process-stats.ts'
import { lightJavaFlags } from '../../../support/programs/jvm.ts'
import { startKafka } from '../../../support/programs/kafka.ts'
import { poll, until } from '../../../support/until.ts'
import { topics } from './ledger.ts'
import { leaderIn, notePauses, type Role, roles, servesPrograms } from './one-broker.ts'
import { goalOf, startPrograms } from './programs.ts'
import type { Settings } from './stage.ts'

const watchMsMax = 150_000
const settings = [
  'min.insync.replicas=2',
  ...['offsets.topic', 'transaction.state.log'].flatMap(
    log => [`${log}.replication.factor=3`, `${log}.num.partitions=3`]
  ),
  'transaction.state.log.min.isr=2',
  'log.cleaner.dedupe.buffer.size=2000000'
]

/** Notes when the clients resume. It fails only if some work never does. */
export async function freezeKafka (trial: Settings, role: Role, note: (line: string) => void): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const folder = await mkdtemp(join(tmpdir(), 'ringmq-half-failures-'))
  stack.defer(() => rm(folder, { recursive: true, force: true }))
  const ports = await Promise.all([0, 1, 2].map(freePort))
  const voters = await Promise.all(ports.map(freePort))
  const servers = await Promise.all(ports.map(async (port, index): Promise<Server> => {
    const { server } = await startKafka(join(folder, `kafka-${index + 1}`), {
      member: { id: index + 1, port, controllerPort: voters[index]! },
      voters,
      heapMegabytes: 384,
      javaFlags: lightJavaFlags,
      settings
    })
    stack.defer(() => server.stop('SIGKILL'))
    return server
  }))
  const addresses = ports.map(port => `127.0.0.1:${port}`)
  const client = new ClusterClient({ addresses, answerMs: 30_000 })
  stack.defer(() => client.close())
  for (const [name, count] of Object.entries(topics)) await client.createTopic(name, count, 3)
  const controller = await place(client, role)
  const victim = (controller + roles[role].victim) % 3
  const started = await startPrograms(trial.programs, {
    brokers: [...new Set([addresses[victim]!, ...addresses])],
    rate: Math.ceil(trial.rate / (trial.programs.length + 1)),
    gapMs: trial.gapMs,
    goalMs: name => goalOf(name, trial.goalMs, servesPrograms(role))
  })
  for (const { member } of started) stack.defer(() => member.close())
  await until(() => started.every(({ ledger }) => ledger.unsteady.length === 0), 'all work runs steadily')
  assert.equal(await place(client, role), controller, 'the controller has moved without a fault')
  const beganMs = performance.now()
  process.kill(servers[victim]!.pid, 'SIGSTOP')
  await sleep(trial.restMs)
  const stuck = await Promise.all(started.map(async ({ ledger, member }) => {
    while (ledger.unsteady.length > 0 && performance.now() - beganMs < watchMsMax) await sleep(500)
    const { unsteady } = ledger
    notePauses([ledger], beganMs, note)
    for (const line of ledger.errorLines) note(line)
    // A later pause would be the machine's, and must not count as Kafka's.
    await member.close()
    return unsteady.map(kind => `${ledger.name}'s ${kind}`)
  }))
  assert.deepEqual(stuck.flat(), [], 'some work did not resume')
}

/** Puts the leaders in their places for a role, and returns the index of the active controller. */
async function place (client: ClusterClient, role: Role): Promise<number> {
  // The first lookup creates each internal topic.
  for (const keyType of [0, 1]) {
    const request = { keyType, coordinatorKeys: ['first'] }
    await client.ask(apis.findCoordinator, 4, request, ({ coordinators }) => coordinators.find(one => one.nodeId > 0))
  }
  // Kafka's Metadata names a random broker as the controller.
  const quorum = { topics: [{ name: '__cluster_metadata', partitions: [{ index: 0 }] }] }
  const { leaderId } = await client.ask(apis.describeQuorum, 0, quorum, ({ topics }) => topics[0]?.partitions[0])
  const misplaced = await poll(
    async () => {
      const moves = (await client.metadata(null)).topics.flatMap(({ name, partitions }) =>
        partitions.flatMap(({ index, leaderId: leader }) => {
          const first =
            leaderIn(role, leaderId - 1, name === '__transaction_state' ? transactionsTopic.name : name!, index) + 1
          return leader === first ? [] : { topic: name!, index, replicas: [...new Set([first, 1, 2, 3])] }
        })
      )
      const [address, timeoutMs] = [client.nextAddress(), client.responseTimeoutMs]
      const topics = byTopic(moves, ({ index, replicas }) => ({ index, replicas }))
      await client.call(address, apis.alterPartitionReassignments, 0, { timeoutMs, topics })
      await client.call(address, apis.electLeaders, 2, { electionType: 0, topics: null, timeoutMs })
      return moves.length
    },
    count => count === 0,
    500
  )
  assert.equal(misplaced, 0, 'the leaders are not in their places')
  return leaderId - 1
}
