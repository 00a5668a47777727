import t from 'tap'
import { FlowHistory } from './history.ts'
import type { FlowResult, Report } from './reports.ts'

/** A root with one child, whose result is `child`. Reports are about the child, as `KIND RUN`. */
function problemsOf (
  child: FlowResult | string | undefined,
  reports: string[],
  policy: 'fail' | 'run' = 'fail'
): string {
  const history = new FlowHistory()
  history.reported({ kind: 'finishing', name: '1', run: 'root' })
  for (const [kind, run] of reports.map(report => report.split(' '))) {
    history.reported({ kind, name: '1.0', run } as Report)
  }
  const shape = { name: '1', children: [{ name: '1.0', children: [] }] }
  history.check(shape, policy, { run: 'root', children: child === undefined ? [] : [child] })
  return history.problems().join()
}

t.test('the check finds early parents, and results that are lost or replaced', async t => {
  const result = { run: 'a', children: [] }
  t.equal(problemsOf(result, ['finishing b', 'finishing a']), '')
  t.equal(problemsOf('failed', ['burying a'], 'run'), '')
  t.match(problemsOf(result, ['early a', 'finishing a']), /^parent before its children: 1/)
  t.match(problemsOf(result, ['finishing a', 'completed a', 'completed b']), /^completed twice/)
  t.match(problemsOf(result, ['finishing a', 'finishing b', 'completed b']), /^result of another run/)
  t.match(problemsOf(result, []), /^result of another run/)
  t.match(problemsOf(undefined, ['finishing a']), /^result lost/)
  t.match(problemsOf('failed', ['burying a']), /^result lost/)
  t.match(problemsOf('failed', ['burying a', 'completed b'], 'run'), /^result lost/)
})
