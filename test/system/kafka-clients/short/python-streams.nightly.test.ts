/** Quix Streams and Faust recover their state from compacted topics. */
import t from 'tap'
import { runTrials } from '../../stream-processors/trials.ts'
import { shortSize, TapResults } from './kit.ts'

await runTrials(['quix', 'faust'], shortSize, new TapResults(t))
