import { cpSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import t from 'tap'
import { createApi } from '../../../scripts/new-api.ts'

const project = resolve(import.meta.dirname, '../../..')

t.test('a new API stands in its place and can be loaded', async t => {
  const root = mkdtempSync(join(tmpdir(), 'new-api-'))
  t.teardown(() => rmSync(root, { recursive: true }))
  for (const folder of ['src/protocol', 'src/base']) {
    cpSync(join(project, folder), join(root, folder), { recursive: true })
  }
  cpSync(join(project, 'package.json'), join(root, 'package.json'))
  const file = createApi(root, { name: 'renewDelegationToken', key: 39, versions: [0, 1] })
  t.equal(file, join(root, 'src/protocol/apis/renew-delegation-token.ts'))
  const { apis } = await import(pathToFileURL(join(root, 'src/protocol/apis.ts')).href) as {
    apis: Record<string, { key: number, versions: readonly number[] }>
  }
  const before = readFileSync(join(root, 'src/protocol/api-list.ts'), 'utf8')
  const keys = Array.from(before.matchAll(/^export \{ (\w+) \}/gm), ([, name]) => apis[name!]!.key)
  t.ok(keys.includes(39))
  t.strictSame(keys, keys.toSorted((a, b) => a - b))
  t.strictSame(apis['renewDelegationToken']!.versions, [0, 1])
  for (
    const [api, error] of [
      [{ name: 'renewDelegationToken', key: 145, versions: [0, 1] }, /is there already/],
      [{ name: 'other', key: 39, versions: [0, 1] }, /key 39 belongs to/],
      [{ name: 'other', key: apis['jobPut']!.key, versions: [0, 1] }, /belongs to/],
      [{ name: 'jobPut', key: 145, versions: [0, 1] }, /is there already/],
      [{ name: 'Other', key: 145, versions: [0, 1] }, /camel case/],
      [{ name: 'other', key: 145, versions: [1, 0] }, /in order/],
      [{ name: 'other', key: NaN, versions: [0, 0] }, /are numbers/]
    ] as const
  ) t.throws(() => createApi(root, api), error, JSON.stringify(api))
  t.equal(readFileSync(join(root, 'src/protocol/api-list.ts'), 'utf8'), before, 'a refusal changes nothing')
})
