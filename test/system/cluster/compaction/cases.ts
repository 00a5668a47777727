/** The cases with compacted topics. Each compares the replicas' own files with the acknowledged writes. */
import type { DelayedCase } from '../delayed/cases.ts'
import { damageSegment, fillDuringCopy } from './disk-faults.ts'
import { joinDuringRounds, stayAway } from './replicas.ts'

export const compactionCases: Readonly<Record<string, DelayedCase>> = {
  'compaction-away': {
    about: 'a replica is down while keys are deleted and purged',
    needs: 'three brokers',
    show: stayAway
  },
  'compaction-join': {
    about: 'kill -9 of leaders while a new replica copies a log that is being compacted',
    needs: 'three brokers',
    show: joinDuringRounds
  },
  'compaction-damage': {
    about: 'a round meets a damaged segment',
    show: damageSegment
  },
  'compaction-full-disk': {
    about: 'the disk fills while a round copies a segment',
    needs: 'small disk',
    flags: ['--log-cleaner-throttle', '2MiB'],
    show: fillDuringCopy
  }
}
