/** The names of users and their principals, which brokers and clients share. */

/** The built-in administrator, whose password hashes are in the security folder instead of the cluster metadata. */
export const adminUser = 'admin'
export const principalOf = (name: string): string => `User:${name}`
export const adminPrincipal = principalOf(adminUser)
export const anonymousPrincipal = principalOf('ANONYMOUS')

const userNameLengthMax = 255

/**
 * Returns why a local user cannot have this name, or undefined if it can. The principals of tokens contain `:` and
 * those of certificates `=`, so that no two kinds of login can yield the same principal.
 */
export function userNameProblem (name: string): string | undefined {
  if (name === '' || name.length > userNameLengthMax) return `a user name has 1 to ${userNameLengthMax} characters`
  if (/[:=*\p{Cc}]/u.test(name)) return 'a user name cannot contain ":", "=", "*" or control characters'
  if (name === adminUser || principalOf(name) === anonymousPrincipal) return `the user name ${name} is reserved`
  return undefined
}
