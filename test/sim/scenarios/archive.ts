/** Tiered storage. A comment names the report, in another broker's project, whose situation a scenario replays. */
import { archiveConfig, type ArchiveShape } from '../archive/archive-shape.ts'
import { folderUrl } from '../archive/bucket.ts'
import * as drills from '../archive/drills.ts'
import { erring } from '../archive/mistakes.ts'
import type { Settings } from '../archive/tiered-topic.ts'
import { plainLoad, plainShare } from '../groups/group-shape.ts'
import type { Shape } from '../swarm.ts'
import { alone } from './clients.ts'
import type { Scenario } from './scenario.ts'

/** Three brokers with one partition whose messages leave the disks at once, unless `more` and `settings` differ. */
function tiered (
  drill: Required<ArchiveShape>['drill'],
  more: Partial<Shape> = {},
  settings: Settings = {}
): Omit<Scenario, 'story'> {
  const archive: ArchiveShape = {
    store: { latencyMs: 2, faultShare: 0 },
    requestMs: 10_000,
    chunkBytes: 500,
    uploadBytes: 1 << 20,
    extendsExtents: false,
    settings: { 'remote.storage.enable': true, 'segment.ms': 400, 'local.retention.ms': 300, ...settings },
    pauseMs: Infinity,
    changes: [],
    drill
  }
  const config = { ...archiveConfig, raftCheckQuorum: false, ...more.config }
  return { script: [], shape: { isBrief: true, groupProtocols: plainLoad, ...more, config, archive } }
}

export const archive = {
  'deposed-uploader': {
    story: 'a deposed leader finishes its upload after the next leader has uploaded the same offsets',
    ...tiered(drills.deposedUploader)
  },
  // redpanda-data/redpanda 3365 and 3272
  'returning-uploader': {
    story: 'the lead moves away and back while both brokers upload the same offsets, and the first upload ends last',
    ...tiered(drills.returningUploader)
  },
  // apache/pulsar 9306
  'uncommitted-upload': {
    story: 'an upload succeeds, but its entry reaches no follower',
    ...tiered(drills.uncommittedUpload)
  },
  // apache/pulsar 21686 and 17516
  'upload-committed-by-successor': {
    story: "a leader is deposed before it learns that its upload's entry is committed",
    ...tiered(drills.unknownCommit)
  },
  'leader-without-tiering': {
    story: 'a broker that has not learned that tiering is on leads a partition with extents',
    ...tiered(drills.outdatedLeader, {}, { 'remote.storage.enable': false })
  },
  // Aiven-Open/tiered-storage-for-apache-kafka 820
  'hung-upload': {
    story: 'one upload neither ends nor fails, while another partition uploads and both are read',
    ...tiered(drills.hungUpload, { ...alone, partitions: 2 })
  },
  // Aiven-Open/tiered-storage-for-apache-kafka 562 and 596
  'uneven-segments': {
    story: 'replicas with different segment boundaries get no more messages, and hold an election',
    ...tiered(drills.unevenSegments)
  },
  'entry-inside-segment': {
    story: "an idle follower's segment ends after the last upload's entry",
    ...tiered(drills.entryInsideSegment)
  },
  'misdated-archived-file': {
    story: "a follower writes a segment with only a marker while its machine's clock is a month ahead",
    ...tiered(drills.misdatedFile)
  },
  // redpanda-data/docs 1017
  'paused-uploads': {
    story: 'the store refuses writes, and later an operator pauses uploads, each for longer than the local retention',
    ...tiered(drills.pausedUploads, alone)
  },
  'lying-store': {
    story: 'the store drops writes, changes bytes and hides objects, during uploads and cold reads',
    ...tiered(drills.lyingStore, alone)
  },
  'power-cuts-around-uploads': {
    story: 'a single broker without syncs loses its power at the end of an upload, and just after it has deleted files',
    ...tiered(drills.powerCuts, { ...alone, flush: 'os' })
  },
  // apache/kafka 14301
  'restart-with-archive': {
    story: 'the only replica is killed after its segments have gone, and a group continues in the archive',
    ...tiered(drills.restartedReplica, alone)
  },
  'folder-put-back': {
    story: "an older copy of a partition's folder is put back after some of its objects were removed",
    ...tiered(drills.folderPutBack, alone)
  },
  // apache/kafka 22661
  'ten-leaders-near-limit': {
    story:
      'a partition has 70% of its retention.bytes both locally and in the archive, and changes its leader ten times',
    ...tiered(drills.manyLeaders, {}, { 'retention.bytes': 15_000 })
  },
  'store-down-beyond-retention': {
    story: 'the store is down for longer than retention.ms',
    ...tiered(drills.expiryDuring('store-down'), {}, { 'retention.ms': 5000 })
  },
  // apache/kafka 21361
  'uploads-refused-beyond-retention': {
    story: 'the store refuses uploads for longer than retention.ms',
    ...tiered(drills.expiryDuring('store-refuses-writes'), alone, { 'retention.ms': 5000 })
  },
  // redpanda-data/redpanda 18097 and 18112
  'search-before-start': {
    story: 'DeleteRecords and retention move the start within the archive, and a client searches for an earlier time',
    ...tiered(drills.startInsideBatch, alone, { 'retention.ms': 15_000 })
  },
  'deletion-after-archived-gap': {
    story: 'DeleteRecords names the first message after a gap in the archive, and a later one while the store is down',
    ...tiered(drills.startAfterGap, alone)
  },
  'recreated-during-upload': {
    story: 'a topic is deleted and created again, and an object of the old one arrives after the first clearing',
    ...tiered(drills.recreatedTopic, alone)
  },
  'generations-beside-restored-cluster': {
    story: "records are deleted, and tiering is turned off and on, in a bucket that has a restored cluster's copies",
    ...tiered(drills.secondGeneration, alone)
  },
  // redpanda-data/redpanda 7819
  'abort-across-tiers': {
    story: 'an aborted transaction begins in the archive and ends in the log, and a replaced broker serves it',
    ...tiered(drills.abortAcrossTiers, { brokers: 4, founders: 3 })
  },
  // redpanda-data/redpanda 31060
  'epoch-in-archive': {
    story: 'a consumer in the middle of the archive asks each new leader where its epoch has ended',
    ...tiered(drills.epochInArchive)
  },
  // apache/kafka 20045 and 20654
  'cold-beside-live': {
    story: 'one consumer reads a live partition and eight archived ones, with two cache slots and a stalled store',
    ...tiered(drills.coldBesideLive, { ...alone, partitions: 9 })
  },
  'share-group-evicts-chunks': {
    story: "a share group reads six archived partitions, which evict each other's chunks from two cache slots",
    ...tiered(drills.sharedEvictions, { ...alone, partitions: 6, groupProtocols: { ...plainLoad, share: plainShare } })
  },
  'one-shorter-default': {
    story: 'one of three brokers starts with a shorter default retention, and leads',
    ...tiered(erring(['shorter-default']))
  },
  'shorter-default-with-grace': {
    story: 'a single broker with a grace starts with a shorter default retention',
    ...tiered(erring(['shorter-default']), { ...alone, config: { archiveGraceMs: 2000 } })
  },
  'start-without-mount': {
    story: "a single broker with archived history starts without its store's mount",
    ...tiered(erring(['missing-mount']), { ...alone, config: { archiveStore: folderUrl } })
  },
  'lost-chunk-with-local-copy': {
    story: 'the store loses a chunk whose messages a single broker still has, and then their local retention ends',
    ...tiered(erring(['lost-local-chunk']), alone)
  },
  'repair-after-read': {
    story: 'a reader meets a lost index and gives up, and then the broker rebuilds the index',
    ...tiered(drills.repairAfterRead, alone)
  },
  'start-on-old-copy': {
    story: 'a single broker starts on an old copy of its store, while it still has the messages of its last upload',
    ...tiered(erring(['old-copy']), alone)
  },
  'lasting-wrong-key': {
    story: "the store rejects a leader's key until another replica has uploaded and served everything",
    ...tiered(erring(['wrong-key'], { lasts: true }))
  }
} as const satisfies Record<string, Scenario>
