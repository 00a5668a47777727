/** Folders that brokers of 0727fdaa wrote (`write.ts`), opened by today's. */
import t, { type Test } from 'tap'
import { SecurityFolder, securityFolder } from '../../security/kit.ts'
import * as earlier from '../0.1.0-second/checks.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Checks, type Holds, type Roots } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { accessAtOnce } from './access.ts'
import { type Handles, readContents } from './contents.ts'
import { journalsAtOnce } from './journals.ts'
import { endsAtOnce } from './log-ends.ts'
import { messagesAtOnce, messagesTwoDaysLater } from './messages.ts'
import { openRelease, withoutRelease } from './release.ts'
import { checkDueWorkflows, checkLimits, checkWorkflows } from './workflows.ts'

t.setTimeout(600_000)

const archive = new Archive(import.meta.dirname)
// TLS checks certificates against the real date, so they are issued before the first test moves the date.
const { dir } = await securityFolder(t)
archive.unpack('security', dir)

const twoDaysLater: Checks<Handles> = {
  ...earlier.twoDaysLater,
  ...messagesTwoDaysLater,
  async 'a schedule puts its job, a result expires, and a flow ends' (t, { jobs, prefix, handles }) {
    await checkDueWorkflows(t, jobs, prefix, handles.workflows)
  }
}

async function open (t: Test, name: 'one' | 'three', roots?: Roots): Promise<void> {
  const brokers = name === 'one' ? await install(t, 1) : await install(t, 3, new SecurityFolder(dir))
  const holds = archive.readJson<Holds<Handles> & { readonly busyCount: number }>(name)
  archive.unpack(name, brokers.folder)
  const atOnce: Checks<Handles> = {
    ...earlier.atOnce,
    ...messagesAtOnce,
    ...endsAtOnce(roots === undefined),
    ...name === 'three' ? { ...accessAtOnce, ...journalsAtOnce(holds.busyCount) } : {},
    async 'results, flows, schedules and limits of jobs go on' (t, { jobs, prefix, handles }) {
      await checkWorkflows(t, jobs, prefix, handles.workflows)
      await checkLimits(t, jobs, prefix)
    }
  }
  await checkCopies(t, brokers, { holds, readContents, atOnce, twoDaysLater, roots })
}

t.test('what one broker stored', async t => await open(t, 'one'))

t.test('what three secured brokers stored', async t => await open(t, 'three'))

t.test('two of three brokers are upgraded, and go back to the release', { skip: withoutRelease }, async t => {
  const { root } = openRelease()
  await open(t, 'three', [[root], [root, root, root]])
})
