/** Sends the same requests with the same ACLs to Apache Kafka and to RingMQ, both with TLS and SCRAM. */
import { apis } from '../../../../src/protocol/apis.ts'
import { attempt, type Case, trialsOf } from '../../../security/rights/case.ts'
import type { Scene } from '../../../security/rights/scene.ts'
import { type Difference, differencesOf } from './differences.ts'

export interface Scenes {
  readonly kafka: Scene
  readonly ringmq: Scene
}

/** Returns the differences in all trials of a case. */
export async function compareCase (
  one: Case,
  { kafka, ringmq }: Scenes
): Promise<{ readonly responses: number, readonly differences: Difference[] }> {
  const { key, versions } = apis[one.api]
  const { apiKeys } = await kafka.admin.call(apis.apiVersions, 2, {})
  const { minVersion, maxVersion } = apiKeys.find(({ apiKey }) => apiKey === key)!
  const trials = trialsOf(one, [Math.max(versions[0], minVersion), Math.min(versions[1], maxVersion)])
  const differences: Difference[] = []
  for (const [index, trial] of trials.entries()) {
    const theirs = await attempt(kafka, one, trial, index)
    const ours = await attempt(ringmq, one, trial, index)
    const grant = trial.grant.title
    differences.push(...differencesOf(theirs.values, ours.values, trial.version).map(found => ({ ...found, grant })))
  }
  return { responses: trials.length, differences }
}
