/** Compares random searches and their exports with a plain filter, over JSON as five libraries write it. */
import { readFileSync } from 'node:fs'
import type { Test } from 'tap'
import type { Broker } from '../../../../src/index.ts'
import { connect } from '../../../client/consumer-kit.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { Chance } from '../../schemas/codecs/chance.ts'
import { apiOf, okOf } from '../kit.ts'

/** One list of texts and numbers, as each library writes it. A nightly test checks that against the libraries. */
export const spellings = Object.fromEntries(
  readFileSync(new URL('spellings.txt', import.meta.url), 'utf8').trim().split('\n').map(line => line.split(/ (.*)/))
) as Record<'python' | 'php' | 'jackson' | 'gson', string>

const values = JSON.parse(spellings.python) as Array<string | number>
const [words, numbers] = [values.filter(one => typeof one === 'string'), values.filter(one => typeof one === 'number')]
const writers = [JSON.stringify(values), ...Object.values(spellings)]
  .map(list => list.match(/"(\\.|[^"\\])*"|-?\d[\d.eE+-]*/g)!)
const [topic, partitions, spanMs] = ['orders', 3, 1000]

function randomMessage (chance: Chance, id: number, startMs: number) {
  const [name, note, price, trace] = [chance.pick(words), chance.pick(words), chance.pick(numbers), chance.below(5)]
  const tokens = chance.pick(writers)
  const written = (value: string | number): string => tokens[values.indexOf(value)]!
  const json = (text: (value: string) => string): string =>
    `{"id":${id},"name":${text(name)},"notes":[${text(note)}],"price":${written(price)}}`
  return {
    facts: { id, name, note, price, unescaped: json(value => `"${value}"`) },
    key: `k${chance.below(6)}`,
    value: json(written),
    headers: { trace: `t${trace}` },
    partition: chance.below(partitions),
    // Most messages are roughly in order, and some are anywhere.
    timestamp: startMs + (chance.below(4) === 0 ? chance.below(spanMs) : id + chance.below(50))
  }
}

type Message = ReturnType<typeof randomMessage>
type Term = [name: string, text: string | number, holds: (message: Message) => boolean]

function randomTerms (chance: Chance, startMs: number): Term[] {
  const [word, number, trace] = [chance.pick(words), chance.pick(numbers), `t${chance.below(5)}`]
  const [letters, key, partition] = [[...word], `k${chance.below(6)}`, chance.below(partitions)]
  const part = letters.slice(chance.below(letters.length)).slice(0, 1 + chance.below(20)).join('').trim() || word
  const [since, until] = [startMs + chance.below(spanMs), startMs + chance.below(spanMs)].sort()
  const [space, isIn] = [chance.pick(['', ' ']), (text: string): boolean => text.includes(part)]
  const terms: Term[] = [
    ['contains', space + part + space, m => [m.value, m.facts.unescaped, m.key, 'trace', m.headers.trace].some(isIn)],
    chance.pick<Term>([
      ['json', `name="${word}"`, m => m.facts.name === word],
      ['json', `name!="${word}"`, m => m.facts.name !== word],
      ['json', `notes[*]~"${part}"`, m => isIn(m.facts.note)],
      ['json', `price=${number}`, m => m.facts.price === number],
      ['json', `price>${number}`, m => m.facts.price > number]
    ]),
    ['since', since!, m => m.timestamp >= since!],
    ['until', until!, m => m.timestamp < until!],
    ['header', `trace:${space}${trace}`, m => m.headers.trace === trace],
    ['key', key, m => m.key === key],
    ['partition', partition, m => m.partition === partition]
  ]
  return terms.filter((_, index) => chance.below(index < 4 ? 2 : 6) === 0)
}

export async function searchAtRandom (t: Test, searches: number, broker: Broker): Promise<void> {
  const [client, api, chance] = [connect(t, broker), apiOf(broker.address), new Chance(firstSeed)]
  const startMs = Date.now() - 60_000
  const messages = Array.from({ length: 900 }, (_, id) => randomMessage(chance, id, startMs))
  await client.admin().createTopic({ name: topic, partitions })
  const producers = [client.producer({ compression: 'none' }), client.producer({ compression: 'gzip' })]
  for (const rest = [...messages]; rest.length > 0;) {
    const batch = rest.splice(0, 1 + chance.below(40)).map(({ facts: _, ...message }) => ({ topic, ...message }))
    await chance.pick(producers).sendBatch(batch)
  }
  const idOf = ({ value }: { value: { text: string } }): number => JSON.parse(value.text).id
  const sorted = (ids: number[]): string => ids.sort((a, b) => a - b).join()
  let withMatches = 0
  for (let left = searches; left > 0; left--) {
    const terms = randomTerms(chance, startMs)
    const query = new URLSearchParams(terms.map(([name, text]): [string, string] => [name, String(text)]))
    query.set('order', chance.pick(['oldest', 'newest']))
    const [path, limit] = [`GET /topics/${topic}/messages`, chance.pick([50, 200, 1000])]
    const [listed, gaps]: [number[], unknown[]] = [[], []]
    for (let page; page?.done !== true;) {
      page = await okOf(api)(`${path}?${query}&limit=${limit}${page ? `&cursor=${page.cursor}` : ''}`)
      listed.push(...page.items.map(idOf))
      gaps.push(...page.incomplete)
    }
    const lines = (await api(`${path}/export?${query}`)).text.split('\n').slice(0, -1)
    const wanted = messages.filter(message => terms.every(([, , holds]) => holds(message))).map(({ facts }) => facts.id)
    if (wanted.length > 0) withMatches++
    t.same(
      { listed: sorted(listed), exported: sorted(lines.map(line => idOf(JSON.parse(line)))), gaps },
      { listed: wanted.join(), exported: wanted.join(), gaps: [] },
      String(query)
    )
  }
  t.ok(withMatches > searches / 2, 'most searches have matches')
}
