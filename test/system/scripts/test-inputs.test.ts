/** Which test files `--again` runs after a change. */
import t from 'tap'
import { Inputs } from '../../../scripts/test/inputs.ts'
import { stillPasses } from '../../../scripts/test/results.ts'

const tests = {
  imports: "import { kit } from './kit.ts'\nkit({ database: 'test', clientId: 'bench' })",
  spawns: "spawn(node, ['scripts/tool.ts'])",
  computes: "spawn(node, [join('bench', name)])",
  neighbours: 'fork(join(import.meta.dirname, name))',
  unpacks: "unpack(join(import.meta.dirname, 'stored', name))",
  reads: "follow('first-steps.md')"
}
const tree = {
  ...Object.fromEntries(Object.entries(tests).map(([name, code]) => [`test/${name}/a.test.ts`, code])),
  'test/imports/kit.ts': "/** See other.md. */\nimport '../support/seeds.ts'",
  'test/support/seeds.ts': "import '../imports/kit.ts'\nprocess.env.TEST_SEED"
}

function rerunAfter (changes: Record<string, string>, env = {}): string[] {
  const before = new Inputs(new Map(Object.entries(tree)), {})
  const after = new Inputs(new Map(Object.entries({ ...tree, ...changes })), env)
  return Object.keys(tests).filter(name => {
    const file = `test/${name}/a.test.ts`
    return before.digestOf(file) !== after.digestOf(file)
  })
}

t.test('a change affects only the tests that can reach it', async t => {
  const affected = {
    'test/imports/a.test.ts': ['imports'],
    'test/neighbours/b.test.ts': [],
    'test/support/seeds.ts': ['imports'],
    'scripts/tool.ts': ['spawns'],
    'bench/ring.ts': ['computes'],
    'test/neighbours/programs/child.cjs': ['neighbours'],
    'test/neighbours/stored.tar.gz': ['neighbours'],
    'test/unpacks/stored/one.tar.gz': ['unpacks'],
    'test/unpacks/write.ts': [],
    '.github/workflows/ci.yml': [],
    'src/log/README.md': ['reads'],
    'docs/first-steps.md': ['reads']
  }
  for (const [path, names] of Object.entries(affected)) t.same(rerunAfter({ [path]: 'changed' }), names, path)
  t.same(rerunAfter({}, { TEST_SEED: '7' }), ['imports'], 'another seed')
})

t.test('the source, the packages, the runner and the build affect every test', async t => {
  for (const path of ['src/index.ts', 'package-lock.json', 'scripts/test/preload.cjs', 'scripts/build.mjs']) {
    t.same(rerunAfter({ [path]: 'changed' }), Object.keys(tests), path)
  }
})

t.test('only a pass with the same known inputs is trusted', async t => {
  const passed = { isOk: true, digest: 'a', cpuSeconds: 1 }
  t.ok(stillPasses(passed, 'a'))
  t.notOk(stillPasses(passed, 'b'), 'other inputs')
  t.notOk(stillPasses({ ...passed, isOk: false }, 'a'), 'a failure')
  t.notOk(stillPasses(undefined, 'a'), 'a new file')
  t.notOk(stillPasses({ ...passed, digest: undefined }, undefined), 'a copy without Git')
})
