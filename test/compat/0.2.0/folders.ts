/** Opens the stored folders of one broker or of three, and checks all that they hold. */
import t, { type Test } from 'tap'
import { SecurityFolder, securityFolder } from '../../security/kit.ts'
import * as earlier from '../0.1.0-second/checks.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Checks, type Holds } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { accessAtOnce } from './access.ts'
import { type Handles, readContents } from './contents.ts'
import { journalsAtOnce } from './journals.ts'
import { endsAtOnce } from './log-ends.ts'
import { messagesAtOnce, messagesTwoDaysLater } from './messages.ts'
import { checkDueWorkflows, checkLimits, checkWorkflows } from './workflows.ts'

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

export async function open (t: Test, name: 'one' | 'three'): Promise<void> {
  const brokers = name === 'one' ? await install(t, 1) : await install(t, 3, new SecurityFolder(dir))
  const holds = archive.readJson<Holds<Handles> & { readonly busyCount: number }>(name)
  archive.unpack(name, brokers.folder)
  const atOnce: Checks<Handles> = {
    ...earlier.atOnce,
    ...messagesAtOnce,
    ...endsAtOnce,
    ...name === 'three' ? { ...accessAtOnce, ...journalsAtOnce(holds.busyCount) } : {},
    async 'results, flows, schedules and limits of jobs go on' (t, { jobs, prefix, handles }) {
      await checkWorkflows(t, jobs, prefix, handles.workflows)
      await checkLimits(t, jobs, prefix)
    }
  }
  await checkCopies(t, brokers, { holds, readContents, atOnce, twoDaysLater })
}
