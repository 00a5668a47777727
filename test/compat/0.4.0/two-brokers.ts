/** Shows how many replicas a cluster gives to a new topic, and what its brokers log about that. */
import { until } from '../../support/until.ts'
import type { Installation, Package } from '../kit/installation.ts'

export async function replicasOfNew (brokers: Installation, name: string, version?: Package): Promise<number> {
  await using clients = await brokers.connect(version)
  await clients.sdk.admin().createTopic({ name, partitions: 1 })
  return (await clients.sdk.admin().getTopicInfo(name)).partitions[0]!.replicas.length
}

export const untilWarned = async ({ cluster }: Installation, text: string): Promise<unknown> =>
  await until(() => cluster.running.every(({ process }) => process!.output.includes(text)), `all log "${text}"`)
