/** A round meets a damaged segment or a full disk. The broker must log the cause, and lose nothing. */
import { closeSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { until } from '../../../support/until.ts'
import type { Stage } from '../delayed/stage.ts'
import { TableTopic } from './table-topic.ts'

const victim = 0

async function logs (stage: Stage, line: RegExp): Promise<void> {
  await until(() => line.test(stage.cluster.nodes[victim]!.process!.errors), `the broker logs ${String(line)}`)
}

function hasCopy (topic: TableTopic): boolean {
  return readdirSync(topic.folderOn(victim)).some(name => name.endsWith('.log.new'))
}

/** Inverts one byte in place, so a second call repairs the file. */
function flip (path: string, position: number): void {
  const file = openSync(path, 'r+')
  writeSync(file, Uint8Array.of(~readFileSync(path)[position]!), 0, 1, position)
  closeSync(file)
}

export async function damageSegment (stage: Stage): Promise<string> {
  const { cluster } = stage
  await using topic = await TableTopic.create(stage, 'damage', 200_000)
  await topic.change()
  const before = await topic.check(victim)
  const path = join(topic.folderOn(victim), readdirSync(topic.folderOn(victim)).find(name => name.endsWith('.log'))!)
  const position = readFileSync(path).indexOf('key-20') + 100
  stage.faults++
  flip(path, position)
  await topic.startCompaction()
  await logs(stage, /"position":\d+.*compaction has stopped at a damaged segment/)
  await cluster.stop(victim)
  flip(path, position)
  const after = await topic.check(victim)
  if (after.records !== before.records) throw new Error(`${after.records} of ${before.records} records are left`)
  await cluster.start(victim)
  await topic.change()
  await topic.checkPurged()
  return 'compaction stopped at the damage and said so, and finished once the segment was restored'
}

export async function fillDuringCopy (stage: Stage): Promise<string> {
  const disk = stage.disks[victim]!
  await using topic = await TableTopic.create(stage, 'disk', 4_000_000)
  await topic.change()
  await topic.startCompaction()
  await until(() => hasCopy(topic), 'a copy has begun')
  stage.faults++
  // Filling takes time, in which the copy could finish.
  stage.cluster.pause(victim)
  disk.fill()
  stage.cluster.resume(victim)
  await logs(stage, /the disk is too full for compaction/)
  await until(() => !hasCopy(topic), 'the unfinished copy is removed')
  await topic.check(victim)
  disk.empty()
  await topic.change()
  await topic.checkPurged()
  return 'compaction stopped at the full disk and said so, and finished once there was space'
}
