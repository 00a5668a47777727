/** The program of the release, out of this checkout's history. */
import { checkOut, hasCommit } from '../../support/earlier-commit.ts'

const commit = 'b3e04ad4'

/** Why the release cannot run here; false: it can. */
export const withoutRelease = !hasCommit(commit) && `the history of this checkout does not contain ${commit}`

/** Unpacks the release. @returns its folder, the highest version of its peer protocol, and its highest feature level */
export const openRelease = (): { root: string, protocol: number, level: number } =>
  ({ root: checkOut(commit), protocol: 2, level: 18 })
