/** Runs commands as the users of `raw-users.ts`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { temporaryFolder } from '../broker/kit.ts'
import { type Output, runHere } from '../cli/in-process.ts'
import type { SecurityFolder } from './kit.ts'
import { sharedPassword } from './raw-users.ts'

export async function commandsOf (t: Test, address: string, folder: SecurityFolder) {
  const dir = await temporaryFolder(t)
  const passwordFile = join(dir, 'password')
  writeFileSync(passwordFile, sharedPassword, { mode: 0o600 })
  return async (t: Test, username: string, command: string): Promise<Output> => {
    const profile = join(dir, `${username}.yaml`)
    const sasl = { username, password_file: passwordFile }
    writeFileSync(profile, JSON.stringify({ broker_addrs: [address], tls: { ca_file: folder.paths.ca }, sasl }))
    return await runHere(t, [...command.split(' '), '--profile', profile])
  }
}
