/** Lowers the times and limits of groups, so that a few seconds reach them, and makes rare timings common. */
import { targetTimes } from '../../../src/actors/coordinator/groups/assigned/target.ts'
import type { SaveShareState } from '../../../src/actors/coordinator/groups/share/messages.ts'
import { ShareStateRequests } from '../../../src/actors/coordinator/groups/share/state-requests.ts'
import { ChunkReader } from '../../../src/actors/partition/share/chunk-reader.ts'
import { shareLimits } from '../../../src/actors/partition/share/limits.ts'
import { routes } from '../../../src/net/kafka/routes.ts'
import { lazyRoutes } from '../../../src/net/kafka/lazy-routes.ts'
import { Replica } from '../../../src/replication/replica/replica.ts'
import { override } from '../mutations/mutation.ts'
import type { SimBroker } from '../sim-broker.ts'
import { adjust, undoAll } from '../undo.ts'
import type { World } from '../world.ts'
import type { GroupProtocolsShape } from './group-shape.ts'

/** @returns a function that restores the product */
export function tuneGroups (world: World, brokers: readonly SimBroker[], shape?: GroupProtocolsShape): () => void {
  if (shape === undefined) return () => {}
  const { limits, readMs = 0, repeatedShare = 0 } = shape.share ?? {}
  return undoAll(
    adjust(targetTimes, { computeIntervalMs: 200 }),
    adjust(shareLimits, { replyMs: 1500, checkMs: 1000, backoffMsMax: 400, ...limits }),
    // A process loads these handlers on their first request, so its first run would differ from later ones.
    override(routes, 'alterShareGroupOffsets', () => lazyRoutes.alterShareGroupOffsets),
    override(routes, 'deleteShareGroupOffsets', () => lazyRoutes.deleteShareGroupOffsets),
    loseRaftMessages(world, brokers),
    repeatSaves(world, repeatedShare),
    delayReads(world, readMs)
  )
}

function loseRaftMessages (world: World, brokers: readonly SimBroker[]): () => void {
  const isCut = (number: number): boolean => brokers[number - 1]!.raftCuts > 0
  return override(Replica.prototype, 'receive', receive =>
    function (this: Replica, event, out) {
      const isLost = event.kind === 'raft-in' && (isCut(world.incarnation!.broker) || isCut(event.message.from))
      return isLost ? 'none' : receive.call(this, event, out)
    })
}

/** After some saves, the coordinator gets a copy of an earlier one, as from a connection that was given up. */
function repeatSaves (world: World, share: number): () => void {
  const random = world.random('repeated-saves')
  const earlier: SaveShareState[] = []
  return override(ShareStateRequests.prototype, 'save', save =>
    function (this: ShareStateRequests, request, out, now) {
      save.call(this, request, out, now)
      const copy = random.next() < share ? earlier.at(-1 - Math.floor(8 * random.next())) : undefined
      if (copy !== undefined) save.call(this, { ...copy, replyTo: request.replyTo, correlation: -1 }, out, now)
      earlier.push({ ...request, bytes: new Uint8Array(request.bytes) })
    })
}

/** A read from a file begins some time after it was planned, so that compaction and deletions can outdate the plan. */
function delayReads (world: World, readMs: number): () => void {
  if (readMs === 0) return () => {}
  return override(ChunkReader.prototype, 'load', load =>
    function (this: ChunkReader, offset, bytesMax, out, now) {
      const undo = override(
        out,
        'effect',
        effect => read =>
          effect.call(out, {
            run: post => world.plan(readMs, 'share-read', world.incarnation, () => read.run(post))
          })
      )
      try {
        return load.call(this, offset, bytesMax, out, now)
      } finally {
        undo()
      }
    })
}
