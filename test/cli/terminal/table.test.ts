/** The layout of tables. */
import CliTable from 'cli-table3'
import t from 'tap'
import { Table } from '../../../src/cli/terminal/table.ts'

const head = ['name', '', 'count']

t.test('a table looks as cli-table3 draws it', async t => {
  for (const rows of [[], [['a', '', 1], ['注文の一覧', '', 1234567], ['e\u0301 🙂 …', '', '']]]) {
    const table = new Table(head)
    const expected = new CliTable({ head, style: { head: [], border: [], compact: true } })
    for (const row of rows) table.push(row)
    expected.push(...rows)
    t.equal(table.toString(), expected.toString())
  }
})

t.test('a table holds as many rows as a cluster has ACLs', async t => {
  const [table, count, frameLines] = [new Table(head), 50_000, 4]
  for (let index = 0; index < count; index++) table.push(['a', '', index])
  t.equal(table.toString().split('\n').length, count + frameLines)
})
