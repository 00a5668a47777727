/**
 * Changes leaders and restarts an application while nothing is produced. After a kill, the log ends with an entry of
 * the new leader. After a stop, the new term has no entry at all. Clients must notice neither, and constant traffic
 * would conceal any fault in that.
 */
import assert from 'node:assert/strict'
import { endOffsets } from './offsets.ts'
import { type Rig, waitMsMax } from './rig.ts'

export interface Application {
  /** A topic that the application reads. The leader of its first partition is the broker that restarts. */
  readonly topic: string
  /** Gives the application new input, and waits until its results are exact and its progress is saved. */
  readonly work: () => Promise<void>
  /** Restarts the application, and waits until it reads again. */
  readonly restart: () => Promise<void>
}

const changesPerRestart = 5

/**
 * Kills and stops the leader in turn. The application restarts after every fifth change and after the last, and keeps
 * running through the others.
 * @returns what happened, for the trial's report
 */
export async function changeIdleLeaders (rig: Rig, { topic, work, restart }: Application): Promise<string> {
  const { leaderChanges = 1 } = rig.size
  await work()
  for (let change = 1; change <= leaderChanges; change++) {
    const ends = await endOffsets(rig, [topic])
    await restartLeader(rig, topic, change % 2 === 1 ? 'kill' : 'stop')
    if (change % changesPerRestart === 0 || change === leaderChanges) await restart()
    assert.deepEqual(await endOffsets(rig, [topic]), ends)
    await work()
  }
  return `${leaderChanges} idle leader changes and ${Math.ceil(leaderChanges / changesPerRestart)} restarts`
}

async function restartLeader (rig: Rig, topic: string, how: 'stop' | 'kill'): Promise<void> {
  const { cluster } = rig
  const runningLeader = async (): Promise<number> => {
    const leader = await cluster.leaderOf(topic, 0)
    assert.ok(leader !== undefined && cluster.nodes[leader]!.state === 'running', `${topic} has no leader`)
    return leader
  }
  const leader = await rig.eventually(runningLeader)
  await cluster[how](leader)
  await rig.eventually(runningLeader)
  await cluster.start(leader)
  await cluster.isWhole(waitMsMax)
  await cluster.isHealthy(topic, waitMsMax)
}
