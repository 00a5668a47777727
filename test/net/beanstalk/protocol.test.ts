/**
 * The same scripts go to a real beanstalkd and to ours. What the real one answers stands in transcripts/, so that the test needs none;
 * `node test/net/beanstalk/protocol.test.ts --rewrite` asks it again.
 */
import t from 'tap'
import { startBeanstalkd, startServer } from './kit.ts'
import { play } from './play.ts'
import { scripts } from './scripts.ts'
import { comparable, readTranscript, writeTranscript } from './transcripts.ts'

if (process.argv.includes('--rewrite')) {
  await Promise.all(
    Object.entries(scripts).map(async ([name, script]) => {
      await using server = await startBeanstalkd()
      writeTranscript(name, await play(server.port, script))
    })
  )
}

for (const isFar of [false, true]) {
  t.test(
    `answers are those of beanstalkd${isFar ? ', with the leader on another broker' : ''}`,
    { jobs: 20 },
    async t => {
      for (const [name, script] of Object.entries(scripts)) {
        t.test(name, async t => {
          await using server = await startServer({ isFar })
          t.equal(comparable(await play(server.port, script, server.time)), readTranscript(name))
        })
      }
    }
  )
}
