/** The partitions of a thread linger together. See also test/replication/replica/linger.integration.test.ts. */
import assert from 'node:assert/strict'
import t from 'tap'
import { Partition } from '../../../src/actors/partition/partition.ts'
import { ErrorCode } from '../../../src/protocol/domain/error-code.ts'
import { lingerTuning } from '../../../src/replication/replica/pacing/broker-speed.ts'
import { override } from '../mutations/mutation.ts'
import { onStage, type Stage } from './stage.ts'

interface Load {
  readonly requests: number
  readonly pauseMs: number
  /** The partitions in each request. */
  readonly width: number
  readonly bytes?: number
  /** Runs before each request. */
  readonly before?: (request: number) => void
}

/** Writes to the partitions of broker 1 in turn. Returns the appends that brokers 2 and 3 got for each batch. */
function write (stage: Stage, { requests, pauseMs, width, bytes, before }: Load) {
  const [leader] = stage.brokers
  const led = stage.ledBy(leader!)
  const seen = { appends: [0, 0], loads: 0, slowestMs: 0 }
  const undo = override(Partition.prototype, 'receive', truth =>
    function (this: Partition, message, ...rest) {
      if (message.kind === 'entries-loaded' || message.kind === 'credit-granted') seen.loads++
      if (message.kind === 'raft-in' && message.message.kind === 'append-entries') {
        seen.appends[message.message.to - 2]! += 1 / (requests * width)
      }
      truth.call(this, message, ...rest)
    })
  try {
    stage.world.complete('the load has passed', 60_000, async () => {
      for (let request = 0; request < requests; request++) {
        before?.(request)
        const indexes = Array.from({ length: width }, (_, at) => led[(request * width + at) % led.length]!)
        const sentAt = stage.world.nowMs
        assert.deepEqual(await stage.write(stage.admin, leader!, indexes, bytes), indexes.map(() => ErrorCode.NONE))
        seen.slowestMs = Math.max(seen.slowestMs, stage.world.nowMs - sentAt)
        await stage.sleep(pauseMs)
      }
    })
  } finally {
    undo()
  }
  return seen
}

const light = { requests: 60, pauseMs: 5, width: 2 }

function removeJitter ({ brokers, network }: Stage): void {
  network.latency = () => 0.2
  for (const { disk } of brokers) disk.delayMs = operation => operation === 'sync' ? 1 : 0.02
}

/** Returns the number of the follower that gets each batch of broker 1. */
function findQuick (stage: Stage): number {
  removeJitter(stage)
  write(stage, light)
  const { appends } = write(stage, light)
  t.ok(Math.max(...appends) > 0.99 && Math.min(...appends) < 0.25, `one follower is quick: ${appends.join()}`)
  return 2 + appends.indexOf(Math.max(...appends))
}

t.test('all partitions choose the same quick follower, and all change together when it is late', async t => {
  await onStage(12, stage => {
    stage.peers.distancesMs[findQuick(stage)] = 60
    const { slowestMs } = write(stage, { ...light, requests: 1, width: 1 })
    t.ok(slowestMs < lingerTuning.lateMs + 15, `one commit is late: ${slowestMs} ms`)
    const later = write(stage, light)
    t.ok(later.slowestMs < lingerTuning.lateMs / 2, `no other partition waits: ${later.slowestMs} ms`)
  })
})

t.test('no commit is late while the quick follower stops', async t => {
  await onStage(12, stage => {
    const quick = stage.brokers[findQuick(stage) - 1]!
    const before = (request: number): void => {
      if (request === 0) quick.stop(() => {})
    }
    const { slowestMs } = write(stage, { ...light, requests: 200, before })
    t.notOk(quick.runs)
    t.ok(slowestMs < lingerTuning.lateMs / 2, `${slowestMs} ms`)
  })
})

t.test('held batches leave before a small write cache loses them', async t => {
  await onStage(60, stage => {
    const load = { requests: 60, pauseMs: 5, width: 2, bytes: 1000 }
    removeJitter(stage)
    write(stage, load)
    t.equal(write(stage, load).loads, 0)
  }, { performanceWriteCacheBytes: 1 << 20 })
})
