/** The shape in which a few ordinary faults are followed by some that never end. */
import { groupShapeOf } from '../groups/group-shape.ts'
import { faultKindOf } from '../nemesis.ts'
import { producers } from '../scenarios/clients.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import { type Shape, shapeOf } from '../swarm.ts'
import type { World } from '../world.ts'
import { type EndlessFault, endlessFaults } from './endless-faults.ts'

export interface EndlessShape {
  /** One for each broker outside the core. A fault is left out if the core cannot spare another broker. */
  readonly faults: readonly EndlessFault[]
  /** The time between the end of the ordinary faults and the beginning of these. */
  readonly afterMs: number
  /** How long the run watches the cluster with them, at least. */
  readonly watchMs: number
}

/** Long enough for a preferred leader to return twice. */
export const shortWatchMs = 45_000
/** Long enough for an unfit broker to be tried again. */
const longWatchMs = 150_000
const longShare = 0.1
const groupProtocolsShare = 0.15

export function endlessShapeOf (world: World): Shape {
  const random = world.random('endless-shape')
  const pick = <T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const names = Object.keys(endlessFaults) as EndlessFault[]
  const endless = {
    // Consecutive seeds try every fault.
    faults: [names[world.seed % names.length]!, pick(...names)],
    afterMs: pick(0, 1000, 4000) * random.next(),
    watchMs: random.next() < longShare ? longWatchMs : shortWatchMs
  }
  if (random.next() < groupProtocolsShare) return { ...withGroupProtocols(world), endless }
  const { groups, delays, jobs, transactions, diskMs, weather: { latencyMs }, config } = shapeOf(world)
  const brokers = pick(3, 3, 3, 5)
  const faults = [
    pick('crash', 'kill', 'stop', 'pause'),
    pick('isolated', 'mute', 'deaf', 'split', 'link-cut'),
    pick('failed-sync', 'full-disk', 'slow-disk', 'stalled-disk')
  ].filter(() => random.next() < 0.6)
  return shapeOfScenario({
    shape: {
      endless,
      brokers,
      replicas: pick(3, brokers),
      insyncMin: pick(1, 2),
      pingMs: 100,
      faultsMs: 5000,
      faults: faults.map(faultKindOf),
      faultCount: faults.length,
      config: { logSegmentBytes: 32_768, enableFollowerRead: config.enableFollowerRead!, controllerVoters: pick(3, 5) },
      diskMs,
      weather: { latencyMs, loses: 0, doubles: 0, delays: 0 },
      producers: producers(1, pick(100, 500)),
      groups,
      delays,
      jobs,
      transactions
    }
  })
}

/** It leaves out what needs all brokers, such as moves. */
function withGroupProtocols (world: World): Shape {
  const shape = groupShapeOf(world, false)
  const load = shape.groupProtocols!
  return {
    ...shape,
    replicas: 3,
    pingMs: 100,
    changePauseMs: Infinity,
    config: { ...shape.config, raftCheckQuorum: true },
    faults: shape.faults.slice(0, 2),
    faultCount: 2,
    groupProtocols: { ...load, members: load.members && { ...load.members, changesCoordinator: false } }
  }
}
