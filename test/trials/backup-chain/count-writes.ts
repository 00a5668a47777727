/** Makes a command print the size of each file that it writes to a folder store, even if it removes that file again. */
import promises from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'

const { rename, stat } = promises
promises.rename = async (from, to) => {
  console.error(`wrote ${(await stat(from)).size} bytes to ${String(to)}`)
  await rename(from, to)
}
syncBuiltinESMExports()
