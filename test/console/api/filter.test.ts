import t from 'tap'
import { filtersOf } from '../../../src/console/api/search/filter.ts'

t.test('conditions compare decoded numbers and times exactly', async t => {
  const cases: Array<[json: string, holding: string, failing: string]> = [
    ['9223372036854775807', '=9223372036854775807 >9223372036854775806', '=9223372036854775806 >=9223372036854775808'],
    ['"-9223372036854775808"', '<-9223372036854775807', '=-9223372036854775807'],
    ['"20.50"', '=20.5 =20.50 =2.05e1 ="20.50" >=20.5 >3 ~0.50', '!=20.5 ="20.5" >20.5 ~20.0'],
    ['"0.100000000000000000010"', '>0.1 =0.10000000000000000001 !=0.1', '=0.1 <=0.1'],
    ['"0.00"', '=0 <1e-400', '<0'],
    ['"01234"', '=01234', '=1234'],
    ['"1234"', '=1234', '=01234'],
    ['"2026-12-31T18:00:00.120Z"', '>2026-12-31T18:00:00Z =2026-12-31T18:00:00.12Z >2026-12-31', '>20']
  ]
  for (const [json, holding, failing] of cases) {
    const holds = (test: string): boolean =>
      filtersOf({ json: [`a${test}`] })[0]!.decoded!.value!({ reading: { json: `{"a":${json}}`, restBytes: 0 } }) ===
      true
    t.equal(`${holding} ${failing}`.split(' ').filter(holds).join(' '), holding, json)
  }
})
