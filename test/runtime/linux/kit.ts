import { statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { ffiProblem } from '../../../src/runtime/linux/ffi.ts'

/** ext4, XFS and Btrfs, which are known to support reads that do not wait. */
const fileSystems = [0xef53, 0x58465342, 0x9123683e]

/** Whether `sendfile` must be used for files in a temporary folder. Elsewhere the tests check only the results. */
export const expectsSendfile = ffiProblem() === undefined && fileSystems.includes(statfsSync(tmpdir()).type)
