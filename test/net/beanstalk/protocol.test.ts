/**
 * The same scripts run against a real beanstalkd and against RingMQ. The real responses are recorded in transcripts/,
 * so the test needs no beanstalkd; `node test/net/beanstalk/protocol.test.ts --rewrite` records them again.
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
