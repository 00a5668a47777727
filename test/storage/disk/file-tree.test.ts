import assert from 'node:assert'
import t from 'tap'
import { FileTree, isIn, movedPath } from '../../../src/storage/disk/file-tree.ts'
import fc from '../../support/properties.ts'

const path = fc.array(fc.constantFrom('a', 'ab', 'b'), { minLength: 1, maxLength: 3 }).map(steps =>
  `/${steps.join('/')}`
)
const step = fc.tuple(fc.constantFrom('set', 'delete', 'makeFolder', 'moveFolder', 'removeFolder'), path, path)

t.test('a folder lists what a search through all paths finds', async t => {
  t.doesNotThrow(() =>
    fc.assert(fc.property(fc.array(step, { maxLength: 30 }), steps => {
      const tree = new FileTree<true>()
      let folders: string[] = []
      for (const [operation, path, target] of steps) {
        if (operation === 'set') tree.set(path, true)
        else if (operation !== 'moveFolder') tree[operation](path)
        else if (!isIn(path, target) && !isIn(target, path)) {
          tree.moveFolder(path, target)
          folders = folders.map(folder => movedPath(folder, path, target))
        }
        if (operation === 'makeFolder') folders.push(path)
        if (operation === 'removeFolder') folders = folders.filter(folder => folder !== path && !isIn(folder, path))
        const paths = [...tree.entries().map(([path]) => path), ...folders]
        for (const folder of ['', '/a', '/a/b', path, target]) {
          const names = paths.filter(path => isIn(path, folder)).map(path => path.slice(folder.length).split('/')[1])
          assert.deepStrictEqual(tree.list(folder), [...new Set(names)].sort())
        }
      }
    }))
  )
})
