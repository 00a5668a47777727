/** Kafka Connect copies a file through kills. */
import t from 'tap'
import { runTrials } from '../../stream-processors/trials.ts'
import { shortSize, TapResults } from './kit.ts'

await runTrials(['connect'], shortSize, new TapResults(t))
