/** Which expensive files the short run chooses. */
import t from 'tap'
import { type Evidence, shortRunOf } from '../../../scripts/test/short-run.ts'

/** Only one expensive file fits into a short run. */
const costOf = (file: string): number => file.includes('cheap') ? 9.9 : 200
const places = {
  'test/log/cheap.test.ts': [],
  'test/log/segments/a.test.ts': ['test/support/kit.ts'],
  'test/log/b.test.ts': ['test/support/kit.ts'],
  'test/raft/c.test.ts': ['test/support/kit.ts', 'test/support/mutants.ts'],
  'test/system/guide.test.ts': ['test/support/kit.ts', 'jobs.md'],
  'test/system/chart.test.ts': ['deploy']
}

function chosenAfter (changes: string[][], evidence: Partial<Evidence> = {}): string[] {
  const placesOf = (file: string): Set<string> => new Set(places[file as keyof typeof places])
  const files = shortRunOf(
    Object.keys(places),
    { changes, history: [], required: new Set(), placesOf, ...evidence },
    costOf
  )
  return files.map(file => /(\w+)\.test/.exec(file)![1]!)
}

t.test('a change selects the cheap files, and the expensive one that it concerns most', async t => {
  const concerned = {
    'src/log/segments/segment.ts': 'a',
    'test/log/b.test.ts': 'b',
    'test/support/mutants.ts': 'c',
    'docs/guides/jobs.md': 'guide',
    'deploy/helm/values.yaml': 'chart'
  }
  for (const [path, name] of Object.entries(concerned)) {
    t.same(chosenAfter([[path, 'test/support/kit.ts']]), ['cheap', name], path)
  }
  t.same(chosenAfter([['LICENSE']]), ['cheap'])
})

t.test('a file of the source selects the tests that were committed with it', async t => {
  const history = [['src/cli/help.ts', 'test/system/guide.test.ts'], ['src/cli/other.ts', 'test/raft/c.test.ts']]
  t.same(chosenAfter([['src/cli/help.ts']], { history }), ['cheap', 'guide'])
})

t.test('a newer change goes before an older one', async t => {
  t.same(chosenAfter([[], ['deploy/compose.yaml'], ['docs/guides/jobs.md']]), ['cheap', 'chart'])
  t.same(chosenAfter([[], ['docs/guides/jobs.md'], ['deploy/compose.yaml']]), ['cheap', 'guide'])
})

t.test('files that have failed or were just changed run whatever they cost', async t => {
  const required = new Set(['test/log/b.test.ts', 'test/raft/c.test.ts'])
  t.same(chosenAfter([['deploy/compose.yaml']], { required }), ['cheap', 'b', 'c'])
})
