/** Kafka Streams counts words through a freeze and kills. */
import t from 'tap'
import { runTrials } from '../../stream-processors/trials.ts'
import { shortSize, TapResults } from './kit.ts'

await runTrials(['streams'], shortSize, new TapResults(t))
