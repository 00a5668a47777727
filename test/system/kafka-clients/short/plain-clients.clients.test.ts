/** Clients that know no control batches copy a topic through a change of leader. */
import t from 'tap'
import { runTrials } from '../../stream-processors/trials.ts'
import { shortSize, TapResults } from './kit.ts'

await runTrials(['kafka-go', 'kafka-python-2'], shortSize, new TapResults(t))
