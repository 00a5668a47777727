/** Offsets as the protocol reports them. An SDK would conceal a position that is out of range by resetting it. */
import { errorName } from '../../../src/protocol/domain/error-code.ts'
import { levelFeature } from '../../../src/protocol/domain/versions.ts'
import { apis } from '../../../src/protocol/apis.ts'
import type { ClusterClient } from '../../support/cluster-client.ts'

export interface Place { readonly topic: string, readonly partition: number }
export interface Bounds { readonly start: number, readonly stable: number, readonly end: number }

const waitMsMax = 120_000

export const isAccepted = <T extends { readonly errorCode: number }>(answer: T): T | undefined =>
  answer.errorCode === 0 ? answer : undefined
export const firstPartition = <T extends { readonly errorCode: number }>(
  { topics }: { readonly topics: ReadonlyArray<{ readonly partitions: readonly T[] }> }
): T | undefined => isAccepted(topics[0]!.partitions[0]!)

export async function boundsOf (raw: ClusterClient, { topic, partition }: Place): Promise<Bounds> {
  const list = async (timestamp: number, isolationLevel: number): Promise<number> => {
    const topics = [{ name: topic, partitions: [{ index: partition, timestamp }] }]
    return (await raw.ask(apis.listOffsets, 7, { isolationLevel, topics }, firstPartition, waitMsMax)).offset
  }
  return { start: await list(-2, 0), stable: await list(-1, 1), end: await list(-1, 0) }
}

/** Returns the batches that the leader sends for a position, or undefined if the position is out of range. */
export async function fetchAt (raw: ClusterClient, place: Place, fetchOffset: number): Promise<Uint8Array | undefined> {
  const partitions = [{ index: place.partition, fetchOffset, partitionMaxBytes: 1 << 20 }]
  const request = { maxWaitMs: 0, minBytes: 0, topics: [{ name: place.topic, partitions }] }
  // Followers serve consumers only from version 11 on.
  const { errorCode, records } = await raw.ask(apis.fetch, 10, request, ({ topics }) =>
    topics[0]?.partitions.find(({ errorCode }) => /^(NONE|OFFSET_OUT_OF_RANGE)$/.test(errorName(errorCode))), waitMsMax)
  return errorCode === 0 ? records ?? new Uint8Array(0) : undefined
}

/** Sets an offset of a group that has no members. */
export async function commit (raw: ClusterClient, groupId: string, place: Place, offset: number): Promise<void> {
  const topics = [{ name: place.topic, partitions: [{ index: place.partition, committedOffset: offset }] }]
  await raw.ask(apis.offsetCommit, 7, { groupId, memberId: '', topics }, firstPartition, waitMsMax)
}

/** Returns the cluster's feature level, as each of these brokers tells its clients. */
export async function levelsOf (raw: ClusterClient, addresses: readonly string[]): Promise<Array<number | undefined>> {
  const software = { clientSoftwareName: 'raw', clientSoftwareVersion: '1' }
  return await Promise.all(addresses.map(async address => {
    const ask = async () => await raw.call(address, apis.apiVersions, 3, software)
    // The first call fails if its connection is from before a restart.
    const { finalizedFeatures } = await ask().catch(ask)
    return finalizedFeatures.find(({ name }) => name === levelFeature)?.maxVersionLevel
  }))
}
