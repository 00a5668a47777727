/** The reasons for which a test may be skipped in CI. They are properties of a machine that `.ci/run` cannot change. */
const listed = [/^no mount namespaces/, /^namespaces are not permitted here/, /^there is no IPv6/]

/** Other systems lack much that the tests of Linux's fast paths need. */
export const maySkip = (reason: string, { CI } = process.env): boolean =>
  CI !== 'true' || process.platform !== 'linux' || listed.some(pattern => pattern.test(reason))
