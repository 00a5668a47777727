/** A new dialog cannot be forgotten: it needs a case in this folder. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { cases } from './all.ts'

const screens = join(import.meta.dirname, '../../../../src/console/ui/screens')

const actions = globSync('**/*.tsx', { cwd: screens }).flatMap(file => {
  const source = readFileSync(join(screens, file), 'utf8')
  return Array.from(source.matchAll(/<Action\b/g), ({ index }) => {
    const functions = [...source.slice(0, index).matchAll(/^(?:export )?(?:function|const) (\w+)/gm)]
    return `${file.replaceAll('\\', '/').replace('.tsx', '')} ${functions.at(-1)![1]}`
  })
})

const countIn = (names: readonly string[], name: string): number => names.filter(one => one === name).length
const tested: string[] = cases.map(({ dialog }) => dialog)

t.same([...new Set(actions)].filter(name => countIn(tested, name) < countIn(actions, name)), [], 'each has a case')
t.same(tested.filter(name => !actions.includes(name)), [], 'each case names a dialog')
