/** RingMQ's own decoders get a million damaged inputs each. gzip and zstd are Node's, and only keep their contexts. */
import t from 'tap'
import { codecNames, compareOnDamage } from './codec-kit.ts'

const counts = { lz4: 1_000_000, snappy: 1_000_000, gzip: 20_000, zstd: 50_000 }
for (const name of codecNames) t.test(name, async t => compareOnDamage(t, name, counts[name]))
