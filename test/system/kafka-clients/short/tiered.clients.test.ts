/** A short round of `npm run trial tiered-clients`. */
import t from 'tap'
import { runTiered } from '../tiered/trial.ts'
import { TapResults } from './kit.ts'

await runTiered(new TapResults(t), { archivedBytes: 8 << 20, localBytes: 2 << 20, searches: 1 })
