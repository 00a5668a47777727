import t from 'tap'
import { parse } from 'yaml'
import type { SeenJob, TubeCounts } from '../../../src/actors/partition/jobs/messages.ts'
import { jobStats, tubeStats, yamlTubes } from '../../../src/net/beanstalk/stats.ts'

t.test('tubes of Kafka clients, which may have any name, do not change the meaning of the lines', t => {
  const names = ['a b', 'mails: new', '- x', '-x', 'one\r\n- two', '"quoted"', 'fünf', '#6']
  t.strictSame(parse(yamlTubes(names)), names)
  for (const name of names) {
    t.equal(parse(tubeStats({ name } as TubeCounts)).name, name)
    t.equal(parse(jobStats({ tube: name } as SeenJob, 0)).tube, name)
  }
  t.equal(yamlTubes(['A-b_9+/;.$()']), '---\n- A-b_9+/;.$()\n', 'those of beanstalkd are as in beanstalkd')
  t.end()
})
