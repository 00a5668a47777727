/** With `--damage`, bits flip in closed segments, beside the other faults. Half of the seeds have a compacted topic. */
import { compactedShapeOf } from '../compaction-shape.ts'
import { type Shape, shapeOf } from '../swarm.ts'
import type { World } from '../world.ts'

export function damageShapeOf (world: World): Shape {
  const random = world.random('damage')
  const shape = random.next() < 0.5 ? compactedShapeOf(world) : shapeOf(world)
  return {
    ...shape,
    ages: false,
    leadersStay: false,
    workflows: undefined,
    config: { ...shape.config, logSegmentBytes: random.next() < 0.7 ? 1024 : 2048 },
    flips: 2 + Math.floor(random.next() * 12)
  }
}
