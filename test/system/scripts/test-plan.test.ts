import t from 'tap'
import { expectedCpuSeconds, gateCpuSecondsMax, recordedCpuSeconds } from '../../../scripts/test/costs.ts'
import { filesOfShard, planTests } from '../../../scripts/test/plan.ts'
import { priorities } from '../../../scripts/test/results.ts'
import { testFiles, tierOf } from '../../../scripts/test/tiers.ts'

const read = (): string => ''

t.test('files of one folder and tier share a process, unless they ask for their own; dear ones start first', async t => {
  const texts: Readonly<Record<string, string>> = {
    'test/log/a.test.ts': "import './in-process.ts'",
    'test/log/b.test.ts': '// own process: it changes the working folder',
    'test/log/files/d.test.ts': '',
    'test/log/e.integration.test.ts': '',
    'test/log/f.deep.test.ts': '',
    'test/raft/g.test.ts': ''
  }
  t.same(planTests(Object.keys(texts), { read: file => texts[file]! }), [
    'test/log/f.deep.test.ts',
    ['test/log/e.integration.test.ts'],
    ['test/log/a.test.ts', 'test/log/files/d.test.ts'],
    'test/log/b.test.ts',
    ['test/raft/g.test.ts']
  ])
})

t.test('failed files start first, then changed ones, and the second stage last', async t => {
  const inOrder = {
    failed: 'test/system/docs/a.integration.test.ts',
    changed: 'test/raft/b.test.ts',
    ofChangedFolder: 'test/log/c.test.ts',
    crash: 'test/system/crash/d.integration.test.ts',
    passed: 'test/net/e.test.ts',
    thirdParty: 'test/system/kafka-clients/f.clients.test.ts'
  }
  const result = { digest: 'a', cpuSeconds: 1 }
  const files = { [inOrder.failed]: { ...result, isOk: false }, [inOrder.passed]: { ...result, isOk: true } }
  const priorityOf = priorities({ files }, [inOrder.changed, 'src/log/segments/segment.ts', 'README.md'])
  t.same(planTests(Object.values(inOrder).reverse(), { read, priorityOf }).flat(), Object.values(inOrder))
})

t.test('a large folder takes several processes, and no file is left out', async t => {
  const files = Array.from({ length: 100 }, (_, index) => `test/log/${index}.test.ts`)
  const units = planTests(files, { read })
  t.equal(units.length, 3)
  t.same(units.flat(), files)
})

t.test('four shards together run every file once, in the processes that a whole run has', async t => {
  const files = testFiles().filter(file => tierOf(file) !== 'nightly')
  const shards = [1, 2, 3, 4].map(number => filesOfShard(files, `${number}/4`))
  t.same(shards.flat().sort(), files)
  const processesOf = (files: readonly string[]): string[] => planTests(files).map(String)
  t.same(shards.flatMap(processesOf).sort(), processesOf(files).sort())
  t.same(filesOfShard(files, '1/1'), files)
})

t.test('shards get equal work, and a shard that does not exist is refused', async t => {
  const files = [
    'test/a.deep.test.ts',
    ...Array.from({ length: 6 }, (_, index) => `test/${index}/b.integration.test.ts`)
  ]
  t.same(['1/2', '2/2'].map(shard => filesOfShard(files, shard, read)), [files.slice(0, 1), files.slice(1)])
  for (const shard of ['0/4', '5/4', '1/0', '2', '']) t.throws(() => filesOfShard(files, shard), /--shard takes I\/N/)
})

t.test('the tests of the gate stay below their ceiling of CPU time', async t => {
  const files = testFiles()
  const seconds = files.filter(file => tierOf(file) !== 'nightly').map(expectedCpuSeconds).reduce((a, b) => a + b)
  t.ok(
    seconds <= gateCpuSecondsMax,
    `they take ${Math.round(seconds)} of ${gateCpuSecondsMax} s; \`npm test -- --save-costs FILES\` records new files`
  )
  // A renamed file would otherwise count as an ordinary new one.
  t.same(Object.keys(recordedCpuSeconds).filter(file => !files.includes(file)), [], 'each recorded file exists')
})
