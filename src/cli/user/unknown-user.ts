/** Warns if a grant names a user that does not exist. That is allowed, but the name is often misspelt. */
import { suggestion } from '../../base/text/nearest.ts'
import type { SecurityAdmin } from '../../client/admin/security-admin.ts'
import { userNameProblem } from '../../security/caller.ts'
import { printNote } from '../terminal/output.ts'

export async function noteUnknownUser (admin: SecurityAdmin, name: string): Promise<void> {
  if (userNameProblem(name) !== undefined) return
  const users = (await admin.listUsers().catch(() => undefined))?.map(({ name }) => name)
  if (users?.includes(name) !== false) return
  printNote(
    `note: ${name} has no password, and needs one unless it is the principal of a certificate, token or listener` +
      suggestion(name, users)
  )
}
