import t from 'tap'
import { planTests } from '../../scripts/test-plan.ts'

t.test('files of one folder and tier share a process, unless they change it; long ones start first', async t => {
  const texts: Readonly<Record<string, string>> = {
    'test/log/a.test.ts': 'a process ends',
    'test/log/b.test.ts': "process.chdir('..')",
    'test/log/c.test.ts': 'retentionPace.checkMs = 1',
    'test/log/files/d.test.ts': '',
    'test/log/e.integration.test.ts': '',
    'test/log/f.deep.test.ts': '',
    'test/raft/g.test.ts': ''
  }
  t.same(planTests(Object.keys(texts), new Map([['test/raft/g.test.ts', 30]]), file => texts[file]!), [
    'test/log/f.deep.test.ts',
    ['test/raft/g.test.ts'],
    ['test/log/e.integration.test.ts'],
    ['test/log/a.test.ts', 'test/log/files/d.test.ts'],
    'test/log/b.test.ts',
    'test/log/c.test.ts'
  ])
})

t.test('a large folder takes several processes, and no file is left out', async t => {
  const files = Array.from({ length: 100 }, (_, index) => `test/log/${index}.test.ts`)
  const units = planTests(files, new Map(), () => '')
  t.equal(units.length, 3)
  t.same(units.flat(), files)
})
