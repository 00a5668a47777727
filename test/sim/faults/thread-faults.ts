/** Moves of partitions between the threads of a broker. */
import type { MovablePartition } from '../../../src/broker/thread-balance/balancer.ts'
import { ActorState, stateOf, threadOf } from '../../../src/runtime/actors/placement.ts'
import type { SimBroker } from '../sim-broker.ts'
import type { Battlefield, FaultKind } from './fault-kind.ts'

/** Asks for a move of each chosen partition that the product would let go, as a thread's balancer does. */
export function movePartitions (
  { world, random }: Battlefield,
  { incarnation, number }: SimBroker,
  chooses: (partition: MovablePartition) => boolean = () => true
): void {
  if (incarnation === undefined || incarnation.systems.length < 2) return
  const { systems, partitions } = incarnation
  world.plan(0, 'thread-moves', incarnation, () => {
    for (const partition of partitions.values()) {
      if (!partition.canMove() || !chooses(partition)) continue
      const place = systems[0]!.placement.lookup(partition.id)
      const to = (threadOf(place) + 1 + Math.floor(random.next() * (systems.length - 1))) % systems.length
      const note = stateOf(place) === ActorState.moving ? 'move-queued' : 'move-begun'
      world.note(note, number, () => `${partition.name} from thread ${threadOf(place)} to ${to}`)
      incarnation.moves++
      partition.move(to, 'load').then(() => {
        incarnation.moves--
        world.note('move-ended', number, () => partition.name)
        if (incarnation.moves === 0) world.note('moves-ended', number, () => '')
      })
    }
  })
}

/** Half of the times, the fault begins while the broker's partitions move, or just after that. */
export const amidMoves = (kind: FaultKind): FaultKind => ({
  ...kind,
  begin: (field, broker, strength) => {
    const { world, random } = field
    if (random.next() < 0.5) return kind.begin(field, broker, strength)
    movePartitions(field, broker)
    let end: (() => void) | undefined
    const begin = (): () => void => (end ??= kind.begin(field, broker, strength))
    world.plan(0.2 * 500 ** random.next(), 'fault', undefined, begin)
    return () => begin()()
  }
})

/** A partition throws when it gets this message. Like a response, it reaches an instance that is about to leave. */
export const crashRequest = { kind: 'crash-request', isResponse: true }

/** Each partition of a broker crashes just before its move, during it, or just after it. */
export const crashesAmidMoves: FaultKind = {
  name: 'partition-crashes',
  lastsMs: 0,
  begin: (field, broker) => {
    const { world, random } = field
    const { incarnation } = broker
    movePartitions(field, broker, ({ id }) => {
      world.plan(0.02 * 5000 ** random.next(), 'partition-crash', incarnation, () => {
        const { systems } = incarnation!
        systems[threadOf(systems[0]!.placement.lookup(id))]!.tell(id, crashRequest)
      })
      return true
    })
    return () => {}
  }
}

export const threadFaults: readonly FaultKind[] = [
  {
    name: 'thread-moves',
    evidence: 'moves-ended',
    lastsMs: 0,
    begin: (field, broker) => {
      movePartitions(field, broker)
      return () => {}
    }
  },
  crashesAmidMoves
]
