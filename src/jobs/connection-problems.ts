/** What the connections to Redis and to MySQL have in common. */

/** Whether TLS has refused the server's certificate. Trying again does not help. */
export const isCertificateProblem = (error: unknown): boolean => /certificate/i.test((error as Error).message)

/** The message of a refused connection is empty if the host has several addresses. */
export function messageOf (error: unknown): string {
  const { message, code } = error as { message: string, code?: string }
  return message === '' ? String(code) : message
}

/** Undefined if the text is no URL, or has a `%` that drivers cannot decode. */
export function parsedUrl (text: unknown): URL | undefined {
  try {
    const url = new URL(text as string)
    for (const part of [url.username, url.password]) decodeURIComponent(part)
    return typeof text === 'string' ? url : undefined
  } catch {
    return undefined
  }
}
