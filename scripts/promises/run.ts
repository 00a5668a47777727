/**
 * `npm run docs promises [-- FROM [TO]]` lists what the manual and the tests of public interfaces said in the commit
 * FROM, and no longer say in TO. By default, it compares the last release with the working tree. It skips the
 * internals and the pages of changes. At the end, it prints the words that each part of the manual has gained.
 *
 * An entry shows the old text after `-` and its closest successor after `+`. A sentence that was added to a released
 * paragraph is listed too, because it may be an exception to the one after `=`. The list is for a reader to judge, so
 * the exit code does not depend on it.
 */
import { hasCommit } from '../../test/support/earlier-commit.ts'
import { projectRoot } from '../../test/support/folders.ts'
import { growth } from './growth.ts'
import { lastRelease, report } from './report.ts'

const [from = lastRelease(projectRoot), to, ...surplus] = process.argv.slice(2)
const unknown = [from, to].find(commit => commit !== undefined && !hasCommit(commit))
if (unknown === undefined && surplus.length === 0) {
  console.log(`${report(projectRoot, from, to)}\n\n${growth(projectRoot, from, to)}`)
} else {
  if (unknown !== undefined) console.error(`The history of this checkout does not contain "${unknown}".`)
  console.error('Usage: npm run docs promises [-- FROM [TO]]')
  process.exitCode = 2
}
