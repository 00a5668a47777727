import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'

t.test('the trial tells mutants that fail or hang from those that survive or never run', async t => {
  const cwd = t.testdir({
    src: {
      numbers: {
        'numbers.ts': [
          'export const double = (a: number): number => a * 2',
          'export const isSmall = (a: number): boolean => a < 10',
          'export const unused = (a: number): number => a + 1',
          'export function drain (a: number): void { while (a) a-- }'
        ].join('\n')
      }
    },
    test: {
      numbers: {
        'numbers.test.ts': `
          import t from 'tap'
          import { double, drain, isSmall } from '../../src/numbers/numbers.ts'
          drain(3)
          t.same([double(4), isSmall(1)], [8, true])`
      }
    },
    'package.json': '{ "type": "module" }'
  })
  const words = [join(import.meta.dirname, 'run.ts'), 'src/numbers', '--seed', '1', '--workers', '2']
  t.same(execFileSync(process.execPath, words, { cwd, encoding: 'utf8' }).trim().split('\n').sort(), [
    '',
    'Seed 1 draws 4 of 4 mutants.',
    'all: found 2 of 4 (50.0 %), not run 1 of 4 (25.0 %)',
    'not run   src/numbers/numbers.ts:3  export const unused = (a: number): number => a «+ → -» 1',
    'survived  src/numbers/numbers.ts:2  export const isSmall = (a: number): boolean => a «< → <=» 10',
    'test/numbers: found 2 of 4 (50.0 %), not run 1 of 4 (25.0 %)'
  ])
})
