/** Opens the stored folders of three secured brokers, and checks all that they hold. */
import type { Test } from 'tap'
import { accessAtOnce } from '../0.2.0/access.ts'
import { readContents } from '../0.2.0/contents.ts'
import { journalsAtOnce } from '../0.2.0/journals.ts'
import { Archive } from '../kit/archive.ts'
import { checkCopies, type Holds } from '../kit/copies.ts'
import { install } from '../kit/installation.ts'
import type { Stores } from '../kit/stores.ts'
import { atOnce, twoDaysLater } from './checks.ts'
import type { Handles } from './contents.ts'

export const archive = new Archive(import.meta.dirname)
export const three = archive.readJson<Holds<Handles> & { readonly busyCount: number }>('three')

export async function checkThree (t: Test, stores: Stores): Promise<void> {
  const brokers = await install(t, 3, stores.security)
  archive.unpack('three', brokers.folder)
  await checkCopies<Handles>(t, brokers, {
    holds: three,
    readContents,
    first: async (t, clients) => await stores.extend(t, clients),
    atOnce: { ...atOnce, ...accessAtOnce, ...journalsAtOnce(three.busyCount) },
    twoDaysLater
  })
}
