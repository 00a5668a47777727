/** Obtains a new password. No flag takes one, because other users can read a command line, and shells record it. */
import { expandHome } from '../../config/home-path.ts'
import { usageError } from '../failure.ts'
import { readSecret } from '../secret-files.ts'
import { printNote } from '../terminal/output.ts'
import { canPrompt, promptHidden } from '../terminal/prompt.ts'

export interface PasswordFlags {
  readonly passwordFile?: string
  readonly passwordEnv?: string
}

/** @throws CliError  its message never quotes the password */
export async function newPassword (user: string, flags: PasswordFlags): Promise<string> {
  const password = await obtain(user, flags)
  if (password === '') throw usageError('the password is empty')
  if (/\p{Cc}/u.test(password)) {
    throw usageError('the password contains a control character, such as a tab or a line break')
  }
  if (password !== password.trim()) printNote('note: the password begins or ends with a space, which is part of it')
  return password
}

async function obtain (user: string, { passwordFile, passwordEnv }: PasswordFlags): Promise<string> {
  if (passwordFile !== undefined && passwordEnv !== undefined) throw usageError('use --password-file or --password-env')
  if (passwordFile !== undefined) return readSecret(passwordFile === '-' ? 0 : expandHome(passwordFile), 'password')
  if (passwordEnv !== undefined) {
    // The error omits the variable's name, because a mistaken `--password-env $NAME` would put the password there.
    const value = process.env[passwordEnv]
    if (value === undefined) throw usageError('--password-env names no exported variable; write its name without $')
    return value.replace(/\r?\n$/, '')
  }
  if (!canPrompt()) return readSecret(0, 'password')
  const password = await promptHidden(`New password of ${user}: `)
  if (password !== await promptHidden('Repeat it: ')) throw usageError('the passwords differ; nothing was changed')
  return password
}
