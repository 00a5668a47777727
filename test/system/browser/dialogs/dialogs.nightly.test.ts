/**
 * Every dialog affects exactly what it showed, or nothing. The variable DIALOGS selects cases with a regular
 * expression, such as `^topics/`.
 */
import t from 'tap'
import { needsChromium } from '../kit.ts'
import { openScene } from '../scene.ts'
import { cases } from './all.ts'

const selected = new RegExp(process.env.DIALOGS ?? '')

t.test('beside a second user', needsChromium, async t => {
  const scene = await openScene(t)
  // A page's refresh may meet a coordinator that is still starting. A confirmation that fails is noticed anyway.
  scene.tab.expectError(/status of (404|409|503) /)
  for (const { dialog, title, run } of cases.filter(({ dialog }) => selected.test(dialog))) {
    await t.test(`${dialog} ${title}`, async t => {
      await run(t, scene)
      t.same(scene.tab.problems.splice(0), [], 'no error, violation or finding')
    })
  }
})
