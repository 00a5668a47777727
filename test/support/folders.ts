/** The folders that tests, trials and benchmarks share. */
import { join, resolve } from 'node:path'

export const projectRoot = resolve(import.meta.dirname, '../..')
/** Peers, their data, and the data of the broker under test: all on one disk. */
export const peersRoot = join(projectRoot, '.peers')
