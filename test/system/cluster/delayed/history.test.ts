/** What is wrong with delayed messages is found. */
import t from 'tap'
import { DelayedHistory, type Read } from './history.ts'

/** Three stored messages that were delivered, cancelled and delivered, and one whose call failed. */
function soundHistory (): { history: DelayedHistory, reads: Read[] } {
  const history = new DelayedHistory()
  for (let i = 0; i < 4; i++) history.send(1000 + i)
  for (const number of [0, 1, 2]) history.messages[number]!.id = `0a0b0c0d-0-${number}`
  history.told(history.messages[0]!, 'delivered', 10)
  history.told(history.messages[1]!, 'cancelled', null)
  return { history, reads: [read(0, 10), read(2, 12)] }
}

const read = (number: number, offset: number, timestampMs = 2000, atMs = 2001): Read => ({
  number,
  partition: 0,
  offset,
  timestampMs,
  atMs
})

t.test('a sound history', async t => {
  const { history, reads } = soundHistory()
  t.same(history.problems(reads), [])
  t.same(history.problems([...reads, read(3, 13)]), [], 'a message whose call failed may be stored')
  t.equal(history.stored, 3)
})

t.test('each thing that must not be', async t => {
  const wrong: ReadonlyArray<readonly [RegExp, (reads: Read[], history: DelayedHistory) => void]> = [
    [/^lost: 1, such as 2 /, reads => {
      reads.pop()
    }],
    [/^doubled: 1, such as 2 at 0\/13 and 0\/12/, reads => {
      reads.push(read(2, 13))
    }],
    [/^doubled/, reads => {
      reads.push(read(3, 13), read(3, 14))
    }],
    [/^early: 1, such as 2 at 0\/12 by 1 ms/, reads => {
      reads[1] = read(2, 12, 1001)
    }],
    [/^early/, reads => {
      reads[1] = read(2, 12, 2000, 1001)
    }],
    [/^read though cancelled: 1, such as 1 /, reads => {
      reads.push(read(1, 11))
    }],
    [/^delivered elsewhere/, reads => {
      reads[0] = read(0, 9)
    }],
    [/^never sent: 1, such as 7 /, reads => {
      reads.push(read(7, 13))
    }],
    [/^contradictory answers: 1, such as message 1 is delivered /, (_, history) => {
      history.told(history.messages[1]!, 'delivered', 11)
    }],
    [/^contradictory answers: 1, such as message 0 is unknown /, (_, history) => {
      history.told(history.messages[0]!, 'unknown', null)
    }]
  ]
  for (const [expected, damage] of wrong) {
    const { history, reads } = soundHistory()
    damage(reads, history)
    t.match(history.problems(reads).join('\n'), expected)
  }
})
