/** MirrorMaker copies from and to Apache Kafka through kills. */
import t from 'tap'
import { runTrials } from '../../stream-processors/trials.ts'
import { shortSize, TapResults } from './kit.ts'

await runTrials(['mirror'], shortSize, new TapResults(t))
