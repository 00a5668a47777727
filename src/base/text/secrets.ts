/** Keeps passwords out of error messages and logs. */

/**
 * Patterns that find passwords. A URL parser would not do, because the text is often shown precisely because it is not
 * a valid URL. A password may contain any character, including `@`, `/` and `#`, so it extends to the last `@`.
 */
const secrets: readonly RegExp[] = [
  // scheme://user:password@host. If the password looks like a port, the match ends at the next space, so that the rest
  // of the sentence is not masked.
  /(:\/\/[^\s:/]{0,256}:)(?:(?!\d+(?:[/\s]|$)).{0,1024}|\S{0,1024})(?=@)/g,
  // scheme://token@host
  /(:\/\/)[^\s:/@]{1,1024}(?=@)/g,
  // user:password@host, as in the data source names of Go's drivers
  /((?:^|[\s"'(,=])[\w.%+-]{0,256}:)(?!\/\/)\S{1,1024}(?=@)/g,
  // A parameter of a query or connection string, such as ?password=… or Pwd=…;
  /((?:pass(?:word|wd)?|pwd|secret|token|api_?key)=)[^\s&;"']+/gi
]

/** Returns the text with `***` in place of the passwords of all URLs and connection strings in it. */
export function withoutSecrets (text: string): string {
  return secrets.reduce((masked, secret) => masked.replace(secret, '$1***'), text)
}
