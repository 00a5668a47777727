/**
 * Compares what a log does to its disk with readable transcripts; see transcript.ts. `npm run record log-transcripts`
 * records the current behaviour, to be reviewed as a diff.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { stories } from './stories.ts'
import { Transcript } from './transcript.ts'

for (const [name, tell] of Object.entries(stories)) {
  t.test(name, async t => {
    const path = join(import.meta.dirname, 'transcripts', `${name}.txt`)
    const transcript = new Transcript()
    await tell(transcript)
    if (process.argv.includes('--rewrite')) writeFileSync(path, transcript.text)
    t.equal(transcript.text, readFileSync(path, 'utf8'))
  })
}
