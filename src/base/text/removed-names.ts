/** The options, fields and flags that were removed, so that the error for an unknown name can give its replacement. */

/** Where a name has several replacements, the first that the call knows applies. */
const replacements = new Map([
  ['uniqueId', ['idempotencyKey']],
  ['ownId', ['delayName', 'idempotencyKey']],
  ['idempotencyKey', ['delayName']],
  ['partitionBy', ['key']],
  ['timeoutMs', ['timeout']],
  ['maxRetries', ['retries']],
  ['retryDelay', ['backOff']],
  ['--after', ['--delay']],
  ['--own-id', ['--delay-name', '--idempotency-key']],
  ['--idempotency-key', ['--delay-name']],
  ['--partition-by', ['--key']],
  ['--threads', ['--client-threads']]
])

export const replacementOf = (name: string, known: readonly string[]): string | undefined =>
  replacements.get(name)?.find(replacement => known.includes(replacement))
