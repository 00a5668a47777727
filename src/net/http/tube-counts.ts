/** Reads the tube counts for the metrics page, on the broker that leads the job queue. */
import type { TubesListed } from '../../actors/partition/jobs/messages.ts'
import { jobsTopic } from '../../protocol/domain/internal-topics.ts'
import type { ShownTubes } from './tube-lines.ts'
import type { Gateway } from '../gateway/gateway.ts'
import { leaderOf } from '../gateway/partition-leaders.ts'

/** The longest wait for the job queue's leader. The metrics page must still load when part of the broker hangs. */
const responseMsMax = 1000

/** Returns undefined if `limit` is 0, if this broker does not lead the job queue, or if the request fails. */
export async function readTubes (gateway: Gateway, limit: number): Promise<ShownTubes | undefined> {
  const { metadata } = gateway
  const leader = leaderOf(metadata, metadata.byName(jobsTopic.name), 0)
  if (limit === 0 || typeof leader !== 'number') return undefined
  const reply = await gateway.callAsync(leader, { kind: 'list-tubes', tube: '', limit }, responseMsMax) as TubesListed
  return reply.kind === 'tubes-listed' && reply.errorCode === 0 ? reply : undefined
}
