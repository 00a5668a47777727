/**
 * A short shape with a tiered topic and an operator who errs. It has few clients and other faults, so a seed is cheap.
 *
 * With `--mistakes`, one or three brokers archive to a bucket or a folder. The operator makes one or two mistakes in a
 * row, and corrects each after some seconds. One broker starts with another default retention, store, prefix or key,
 * lacks its mount, or has lost a partition's checkpoint, and is asked to lead. Or the store loses a chunk or an index,
 * of which the brokers may still have the messages. A broker may be killed meanwhile. In the end, all is read.
 */
import { plainLoad } from '../groups/group-shape.ts'
import { shapeOfScenario } from '../scenarios/scenario.ts'
import type { Shape } from '../swarm.ts'
import type { World } from '../world.ts'
import { archiveConfig } from './archive-shape.ts'
import { bucketUrl, folderUrl } from './bucket.ts'
import { erring, type Mistake } from './mistakes.ts'
import type { Settings } from './tiered-topic.ts'

export function mistakesShapeOf (world: World): Shape {
  const random = world.random('mistakes-shape')
  const pick = <const T>(...items: readonly T[]): T => items[Math.floor(random.next() * items.length)]!
  const oneIn = (count: number): boolean => random.next() * count < 1
  const [apart, isFolder] = [oneIn(2), oneIn(2)]
  const replicas = apart ? 1 : pick(3, 3, 3, 1)
  const draw = (): Mistake =>
    pick(
      pick('shorter-default', 'smaller-default'),
      pick('other-store', 'other-prefix', 'old-copy'),
      isFolder ? pick('missing-mount', 'lost-mount') : pick('wrong-key', 'read-only-key'),
      'removed-checkpoint',
      pick('lost-local-chunk', 'lost-local-chunk', 'lost-chunk'),
      pick('lost-local-index', 'lost-index')
    )
  const mistakes = Array.from({ length: pick(1, 1, 2) }, draw)
  return shapeOfScenario({
    shape: {
      apart,
      brokers: apart ? 1 : 3,
      replicas,
      isBrief: true,
      config: {
        ...archiveConfig,
        archiveStore: isFolder ? folderUrl : bucketUrl,
        archiveGraceMs: pick<number | ''>(0, '', 2000),
        // An old copy is a sound store for a single broker once all that it lacks has expired.
        logRetentionBytes: apart && mistakes.includes('old-copy') ? -1 : pick(-1, -1, -1, 3000),
        logSegmentBytes: pick(1024, 4096)
      },
      groupProtocols: plainLoad,
      archive: {
        store: { latencyMs: pick(1, 10), faultShare: 0 },
        requestMs: 800,
        chunkBytes: pick(300, 1000),
        uploadBytes: 1 << 20,
        extendsExtents: oneIn(2),
        settings: {
          'remote.storage.enable': true,
          'segment.ms': 400,
          ...pick<Settings>({ 'local.retention.ms': pick(1, 700) }, { 'local.retention.bytes': pick(1, 500) })
        },
        pauseMs: Infinity,
        changes: [],
        drill: erring(mistakes, {
          kills: oneIn(3),
          hitsAny: oneIn(3),
          aborts: oneIn(5),
          lasts: replicas > 1 && oneIn(4)
        })
      }
    }
  })
}
