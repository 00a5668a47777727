/** Damages the files of a partition's replicas, and waits for what follows. */
import type { Offset } from '../../../../src/base/ids.ts'
import { batchBytesOf, nextOffsetOf } from '../../../../src/protocol/record/record-batch.ts'
import { segmentPath } from '../../../../src/storage/log/segments/segment.ts'
import type { PartitionCluster, Replying } from '../../../actors/partition/replicated-kit.ts'
import { directory, type Node } from '../kit.ts'

type Files = Pick<Node, 'log' | 'disk'>

/** Positions within a batch. The checksum covers only the last three. */
export const fields = {
  offset: 7,
  length: 11,
  term: 15,
  magic: 16,
  checksum: 18,
  attributes: 22,
  producerId: 49,
  records: 65
}

/** Returns where the batch with this offset is. The batches before it must have their lengths. */
export function placeOf ({ log, disk }: Files, offset: number): { path: string, position: number, bytes: number } {
  const path = segmentPath(directory, log.segments.findLast(({ base }) => base <= offset)!.base, 'log')
  const bytes = disk.peek(path)
  let position = 0
  while (nextOffsetOf(bytes, position) <= offset) position += batchBytesOf(bytes, position)
  return { path, position, bytes: batchBytesOf(bytes, position) }
}

/** Flips a bit of a batch, and returns the function that flips it back. */
export function flip (node: Files, offset: number, field = fields.records): () => void {
  const { path, position } = placeOf(node, offset)
  node.disk.flip(path, position + field)
  return () => node.disk.flip(path, position + field)
}

/** Overwrites a whole batch, as a lost block would. */
export function erase (node: Replying, offset: number): void {
  const { path, position, bytes } = placeOf(node, offset)
  node.disk.overwrite(path, position, new Uint8Array(bytes))
}

export const suspect = (node: Replying, offset: number): void => node.log.damage.suspect(offset as Offset, 1)

export const outcomesOf = ({ repairs }: Replying): string[] => repairs.map(({ outcome }) => outcome)

export async function reported (cluster: PartitionCluster, node: Replying, outcome: string): Promise<void> {
  await cluster.until(() => outcomesOf(node).at(-1) === outcome && !node.replica.repair.isWorking, outcome, 90_000)
}

/** Returns a replica's segment files, as far as they hold batches. */
export const filesOf = (node: Replying): Buffer => Buffer.concat(node.batches().map(({ bytes }) => bytes))
