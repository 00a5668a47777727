/** What the tests of cold reads share: small chunks, downloads that a test can hold up, and raw reads. */
import type { Test } from 'tap'
import { offsetQuery } from '../../../src/actors/partition/messages.ts'
import { type ArchiveCall, ArchiveService } from '../../../src/storage/tiering/archive-service.ts'
import { archiveLimits } from '../../../src/storage/tiering/archive-io.ts'
import type { ArchiveRequests } from '../../../src/storage/tiering/requests.ts'
import { openStore } from '../../../src/storage/objects/open-store.ts'
import { systemClock } from '../../../src/base/clock.ts'
import { createMetrics, ThreadCounters } from '../../../src/runtime/metrics/metrics.ts'
import { cryptoRandom } from '../../../src/base/prng.ts'
import { ArchiveThread } from '../../../src/broker/archive/archive-thread.ts'
import { RealDisk } from '../../../src/storage/disk/real-disk.ts'
import { isControl, nextOffsetOf } from '../../../src/protocol/record/record-batch.ts'
import { nodeScheduler } from '../../../src/runtime/actors/scheduler.ts'
import { temporaryFolder } from '../../broker/kit.ts'
import { type FetchFrom, fetchFrom, type FetchOptions, offsetAt, recordsIn } from '../../broker/requests.ts'
import { splitBatches } from '../log/kit.ts'
import { override } from '../../support/override.ts'
import type { RawClient } from '../../support/raw-client.ts'
import { until } from '../../support/until.ts'

type Download = ArchiveRequests['download']

/** Runs the archive's helper of all brokers of a test on this thread, with a real folder store. */
export async function openHelper (t: Test, chunkBytes: number) {
  const folder = await temporaryFolder(t)
  const service = new ArchiveService({
    openStore: () => openStore(folder, { create: true }),
    clusterId: 'cluster',
    folderRequestsMax: undefined,
    later: nodeScheduler.later,
    metrics: new ThreadCounters(createMetrics(1), 0),
    disk: new RealDisk(),
    random: cryptoRandom,
    clock: systemClock
  })
  let held: Promise<void> | undefined
  const helper = {
    folder,
    downloads: [] as Download[],
    /** Sees each downloaded file before its partition does. */
    onDownloaded: (_: Download): void => {},
    /** Lets downloads hang until the returned function is called. */
    hold (): () => void {
      const { promise, resolve } = Promise.withResolvers<void>()
      held = promise
      return resolve
    }
  }
  override(t, archiveLimits, { chunkBytes })
  t.teardown(() => service.close())
  t.capture(ArchiveThread.prototype, 'run', async ({ job, request }: ArchiveCall) => {
    if (job === 'download') {
      helper.downloads.push(request as Download)
      await held
    }
    const outcome = await service.run({ job, request, sharers: undefined })
    if (job === 'download') helper.onDownloaded(request as Download)
    return outcome
  })
  return helper
}

export async function untilLocalStart (raw: RawClient, topic: string, offset: number, partition = 0): Promise<void> {
  await until(async () => (await offsetAt(raw, topic, offsetQuery.earliestLocal, { partition })).offset >= offset)
}

export const fetchOne = async (raw: RawClient, from: FetchFrom, options?: FetchOptions) =>
  (await fetchFrom(raw, [from], options)).topics[0]!.partitions[0]!

/** Reads the trimmed values up to the end. @throws on any error code */
export async function valuesFrom (raw: RawClient, from: FetchFrom, options: FetchOptions = {}): Promise<string[]> {
  const values: string[] = []
  for (let offset = from.offset ?? 0, end = Infinity; offset < end;) {
    const { errorCode, records, highWatermark } = await fetchOne(raw, { ...from, offset }, options)
    if (errorCode !== 0) throw new Error(`error ${errorCode} at offset ${offset}`)
    for (const { bytes } of splitBatches(records!)) {
      const messages = isControl(bytes, 0) ? [] : recordsIn(bytes).filter(record => record.offset >= offset)
      values.push(...messages.map(({ value }) => value.trim()))
      offset = nextOffsetOf(bytes, 0)
    }
    end = highWatermark
  }
  return values
}
