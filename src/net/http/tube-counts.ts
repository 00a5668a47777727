/** The tubes of the job queue for the metrics page, at the broker that leads it. */
import type { TubesListed } from '../../actors/jobs/messages.ts'
import { noActor } from '../../actors/controller/messages.ts'
import { jobsTopic } from '../../base/domain/internal-topics.ts'
import type { ShownTubes } from './tube-lines.ts'
import type { Network } from '../kafka/kafka-server.ts'

/** Longest wait: the page is needed most when something hangs. */
const answerMsMax = 1000

/** Returns undefined if another broker leads the queue, or if nobody answers. */
export async function readTubes (network: Network, limit: number): Promise<ShownTubes | undefined> {
  const { metadata } = network
  const partition = metadata.byName(jobsTopic.name)?.partitions[0]
  if (
    limit === 0 || partition === undefined || partition.leader !== metadata.cluster.self || partition.actor === noActor
  ) return undefined
  return await new Promise(resolve => {
    network.ask(
      {
        answered: (_part, reply) => {
          const { tubes, omitted, errorCode } = reply as TubesListed
          resolve(reply.kind === 'tubes-listed' && errorCode === 0 ? { tubes, omitted } : undefined)
        }
      },
      0,
      partition.actor,
      { kind: 'list-tubes', tube: '', limit },
      0,
      answerMsMax
    )
  })
}
