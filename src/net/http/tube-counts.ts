/** Reads the tube counts for the metrics page, the history and the alerts. */
import type { ListTubes, TubesListed } from '../../actors/partition/jobs/messages.ts'
import type { BrokerConfig } from '../../config/config.ts'
import { jobsTopic } from '../../protocol/domain/internal-topics.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { callLeader, type Leader, leaderOf } from '../gateway/partition-leaders.ts'

/** The longest wait for the job queue's leader. The metrics page must still load when part of the broker hangs. */
const responseMsMax = 1000

export type TubeQuery = Pick<ListTubes, 'limit' | 'survey' | 'caller'>

export const jobsLeaderOf = ({ metadata }: Gateway): Leader | undefined =>
  leaderOf(metadata, metadata.byName(jobsTopic.name), 0)

/** Asks for `metrics.tubes` tubes. Each of the two rules about tubes may claim a third of these places. */
export function tubeQueryOf ({ metricsTubes: limit, alertsJobWaitMs: waitMs }: BrokerConfig) {
  return { limit, survey: { watched: [], alertingMax: Math.floor(limit / 3), waitMs } } satisfies TubeQuery
}

/** Returns undefined if the request fails. */
export async function askTubes (gateway: Gateway, leader: Leader, query: TubeQuery, waitMs: number) {
  const reply = await callLeader(gateway, leader, { kind: 'list-tubes', tube: '', ...query }, waitMs)
  return reply.kind === 'tubes-listed' && reply.errorCode === 0 ? reply : undefined
}

/** Returns undefined if `metrics.tubes` is 0, if this broker does not lead the job queue, or if the request fails. */
export async function readTubes (gateway: Gateway, config: BrokerConfig): Promise<TubesListed | undefined> {
  const leader = jobsLeaderOf(gateway)
  if (config.metricsTubes === 0 || typeof leader !== 'number') return undefined
  return await askTubes(gateway, leader, tubeQueryOf(config), responseMsMax)
}
