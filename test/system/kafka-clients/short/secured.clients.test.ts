/** Each Kafka client logs in over TLS with one mechanism. */
import t from 'tap'
import { runSecuredSuite, shortRounds } from '../secured/suite.ts'
import { TapResults } from './kit.ts'

await runSecuredSuite(shortRounds, false, new TapResults(t))
