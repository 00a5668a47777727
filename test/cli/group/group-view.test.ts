import t from 'tap'
import type { Group } from '../../../src/client/admin/group-admin.ts'
import type { GroupLag } from '../../../src/client/admin/group-lag.ts'
import { changesAsText, groupAsText, groupsAsText } from '../../../src/cli/group/group-view.ts'

const coordinator = { id: 1, host: 'localhost', port: 9092 }
/** Characters that a terminal prints, tables included, and line ends. */
const shown = /^[\x20-\x7e\u2500-\u257f\n]+$/

t.test('text of users stays in its cell and on its line', async t => {
  for (const text of ['a\nb', 'a\r\nb', '\x1b[31m', '\u009b2J', '\u202e']) {
    const lag = {
      partitions: [{ topic: text, partition: 0, committed: 1, start: 0, end: 1, lag: 0, lagSeconds: 0 }],
      gone: [text],
      omitted: 0
    } as unknown as GroupLag
    const group = (text: string): Group => ({
      id: text,
      state: 'Stable',
      type: 'classic',
      assignor: text,
      coordinator: { ...coordinator, host: text },
      members: [{
        id: text,
        instanceId: text,
        clientId: text,
        host: text,
        assignment: [{ topic: text, partitions: [0] }]
      }]
    })
    const texts = (text: string): string[] => [
      groupsAsText([{ ...group(text), memberCount: 1 }]),
      groupAsText(group(text), {
        ...lag,
        partitions: lag.partitions.map(partition => ({ ...partition, topic: text })),
        gone: [text]
      }),
      changesAsText([{ topic: text, partition: 0, before: 1, after: 2, note: text }])
    ]
    const plain = texts('plain')
    for (const [i, written] of texts(text).entries()) {
      t.match(written, shown, encodeURIComponent(text))
      t.equal(written.split('\n').length, plain[i]!.split('\n').length, 'as many lines as for any other name')
    }
  }
})

t.test('neither an offset beyond the end nor a missing one passes for no lag', async t => {
  const group: Group = { id: 'billing', state: 'Empty', type: 'classic', assignor: '', coordinator, members: [] }
  const textAt = (committed: number | null, lag: number | null = 0, start = 0): string => {
    const partitions = [{ topic: 'orders', partition: 0, committed, start, end: 62, lag, lagSeconds: lag }]
    return groupAsText(group, { partitions, gone: [], hidden: [], omitted: 0 })
  }
  t.notMatch(textAt(62), /warning/)
  t.match(textAt(10, 0, 62), /deleted before the group had finished them: up to 52 messages/)
  t.match(textAt(196), /beyond the end of 1 partition/)
  t.match(textAt(null, null), /lag: unknown in 1 partition$/)
})
