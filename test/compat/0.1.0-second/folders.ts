/** Opens the stored folders of one broker or of three, and checks all that they hold. */
import type { Test } from 'tap'
import { Archive } from '../kit/archive.ts'
import { checkCopies } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import { atOnce, twoDaysLater } from './checks.ts'
import { type Handles, readContents } from './contents.ts'

const archive = new Archive(import.meta.dirname)

export async function open (t: Test, name: 'one' | 'three'): Promise<void> {
  const brokers = await install(t, name === 'one' ? 1 : 3)
  archive.unpack(name, brokers.folder)
  await checkCopies<Handles>(t, brokers, { holds: archive.readJson(name), readContents, atOnce, twoDaysLater })
}
