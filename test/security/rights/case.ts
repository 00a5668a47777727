/** A request with the rights that it needs, and the trials that follow from it. */
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import type { RequestToWrite, ResponseToRead } from '../../../src/protocol/api.ts'
import { type ApiName, type Apis, apis } from '../../../src/protocol/apis.ts'
import { flatten } from '../../system/kafka-clients/answers/flatten.ts'
import { unknownId } from '../../system/kafka-clients/answers/probe.ts'
import { commonGrants, type Grant, only, type Right } from './grants.ts'
import type { Producer, Scene, Target } from './scene.ts'

/** What a request can build on. The target is the topic, group, transactional id and tube that the grants cover. */
export interface Facts extends Target {
  readonly version: number
  /** What the request's list names: first only the covered resource, then also one outside and one that is absent. */
  readonly listed: readonly Target[]
  readonly producer: Producer
  readonly nodeId: number
}

interface Definition<Request, Response> {
  /** All of these. Of an inner list, one is enough. */
  readonly needs: ReadonlyArray<Right | readonly Right[]>
  /** The type of the resources in `Facts.listed`, if the request uses it. */
  readonly each?: 'Topic' | 'Group' | 'TransactionalId'
  /** Inclusive. Default: all. */
  readonly versions?: readonly [number, number]
  /** Returns a resource to use in place of the covered one, for a request that uses it up. */
  readonly prepare?: (scene: Scene, trial: number) => Promise<Target> | Target
  /** A coordinator takes a transaction's requests only from its newest connection. */
  readonly reconnects?: true
  readonly request: (facts: Facts) => Request
  /** For a request that gets less instead of an error: whether the response has what needs the rights. */
  readonly shows?: (response: Response, name: string) => boolean
  /** For a listing, which must hide the resource outside too. */
  readonly lists?: 'Topic' | 'Group' | 'TransactionalId' | 'Tube'
}

export interface Case extends Definition<any, any> {
  readonly api: ApiName
  readonly title: string
}

export function casesOf<Name extends ApiName> (
  api: Name,
  byTitle: Readonly<Record<string, Definition<RequestToWrite<Apis[Name]>, ResponseToRead<Apis[Name]>>>>
): Case[] {
  return Object.entries(byTitle).map(([title, definition]) => ({ api, title, ...definition }))
}

export interface Trial {
  readonly grant: Grant
  readonly version: number
  /** Whether the request also names resources that the grant does not cover. */
  readonly isMixed: boolean
}

/** Returns each smallest set of rights that is enough, and those sets with one right less. */
function narrowGrants ({ needs }: Case): Grant[] {
  const enough = needs.reduce<Right[][]>(
    (sets, need) => sets.flatMap(set => [need].flat().map(right => [...set, right])),
    [[]]
  )
  return [...enough, ...enough.flatMap(set => set.map((_, i) => set.toSpliced(i, 1)))].map(only)
}

const distinct = (grants: readonly Grant[]): Grant[] => [...new Map(grants.map(one => [one.title, one])).values()]

export const grantsFor = (cases: readonly Case[]): Grant[] =>
  distinct([...commonGrants, ...cases.flatMap(narrowGrants)])

/**
 * The last version is tried with every grant, and the others with the grants at the edge of what is enough.
 * @param offered  the versions that the brokers serve
 */
export function trialsOf (one: Case, offered: readonly [number, number] = apis[one.api].versions): Trial[] {
  const first = Math.max(offered[0], one.versions?.[0] ?? 0)
  const last = Math.min(offered[1], one.versions?.[1] ?? Infinity)
  const trials: Trial[] = []
  for (let version = first; version <= last; version++) {
    for (const grant of version === last ? grantsFor([one]) : distinct([only([]), ...narrowGrants(one)])) {
      for (const isMixed of one.each === undefined ? [false] : [false, true]) trials.push({ grant, version, isMixed })
    }
  }
  return trials
}

export interface Outcome {
  readonly response: any
  /** The response's values by their paths, with `t-inside`, `t-outside` and `t-absent` for the resources. */
  readonly values: Map<string, string>
}

const denials = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
].map(String)

/** Whether a value of an outcome is an authorization error. */
export const isDenial = (path: string, value: string): boolean => path.endsWith('errorCode') && denials.includes(value)

/** @param index  the trial's number among those of its case */
export async function attempt (scene: Scene, one: Case, trial: Trial, index: number): Promise<Outcome> {
  const { prefix, outside, producer, nodeId } = scene
  const { version } = trial
  const inside = await one.prepare?.(scene, index) ?? scene.inside
  const absent = { name: `${prefix}-absent`, topicId: unknownId }
  const listed = trial.isMixed ? [outside, inside, absent] : [inside]
  const client = await scene.clientWith(trial.grant, one.reconnects)
  const response = await client.call(
    apis[one.api],
    version,
    one.request({ ...inside, version, listed, producer, nodeId })
  )
  const words = new Map([
    [inside.topicId, 't-inside'],
    [outside.topicId, 't-outside'],
    [absent.topicId, 'unknown-id'],
    [scene.clusterId, '<cluster-id>']
  ])
  const run = { words, topic: prefix, version, epoch: scene.leaderEpoch, nowMs: Date.now() }
  return { response, values: flatten(response, run) }
}
