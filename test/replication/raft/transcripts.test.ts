/**
 * Compares Raft's behaviour with readable transcripts; see transcript.ts and timelines.ts.
 * `npm run record transcripts` records the current behaviour, to be reviewed as a diff.
 */
import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import t from 'tap'
import { timelines } from './timelines.ts'
import { Transcript } from './transcript.ts'

const rewrites = process.argv.includes('--rewrite')
const files = globSync(join(import.meta.dirname, 'transcripts', '*.txt')).sort()

t.ok(files.length >= 25)

for (const file of files) {
  t.test(basename(file, '.txt'), async t => {
    const text = readFileSync(file, 'utf8')
    const played = new Transcript().play(text)
    if (rewrites) writeFileSync(file, played)
    t.equal(played, rewrites ? played : text)
  })
}

for (const [name, tell] of Object.entries(timelines)) {
  t.test(name, async t => {
    const file = join(import.meta.dirname, 'timelines', `${name}.txt`)
    const text = `${tell().lines.join('\n')}\n`
    if (rewrites) writeFileSync(file, text)
    t.equal(text, readFileSync(file, 'utf8'))
  })
}
