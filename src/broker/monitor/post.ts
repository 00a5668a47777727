/** Sends one signed request to a webhook. Errors never quote the URL, because it may be a secret (Slack's are). */
import { createHmac } from 'node:crypto'
import { exchange } from '../../base/http-exchange.ts'
import type { WebhookEntry } from '../../config/monitor-settings.ts'
import { readSettingFile, SettingFileError } from '../../config/setting-file.ts'
import { decodePem } from '../../base/text/text-encoding.ts'
import { timeoutSignal } from '../../base/host/real-timers.ts'

const requestMsMax = 5000

/**
 * Returns why the request failed, or undefined if it succeeded. Redirects are not followed, so that only the configured
 * address is ever called.
 */
export async function post (
  entry: WebhookEntry,
  body: string,
  wallMs: number,
  stop: AbortSignal
): Promise<string | undefined> {
  const timeout = timeoutSignal(requestMsMax)
  try {
    const url = URL.parse(entry.url ?? await readSecret(entry.url_file!))
    if (url === null || !/^https?:$/.test(url.protocol)) return `${entry.url_file} holds no http:// or https:// address`
    const secret = entry.secret_file === undefined ? entry.secret : await readSecret(entry.secret_file)
    const { request } = url.protocol === 'https:' ? await import('node:https') : process.getBuiltinModule('node:http')
    const headers = { 'content-type': 'application/json', 'user-agent': 'ringmq', ...signed(body, secret, wallMs) }
    const trust = entry.ca_file === undefined
      ? {}
      : { ca: await readSettingFile(entry.ca_file, entry.ca_file, decodePem), allowPartialTrustChain: true }
    const signal = AbortSignal.any([stop, timeout])
    const sent = request(url, { method: 'POST', headers, agent: false, signal, ...trust })
    const { status } = await exchange(sent, { body, bytesMax: 0, wantsBody: () => false })
    if (status >= 200 && status < 300) return undefined
    return `the response has the status ${status}${status < 400 ? '; redirects are not followed' : ''}`
  } catch (error) {
    if (error instanceof SettingFileError) return error.message
    if (timeout.aborted) return `no response within ${requestMsMax / 1000} s`
    return `the request failed: ${(error as NodeJS.ErrnoException).code ?? (error as Error).name}`
  }
}

/** Returns the signature headers. The HMAC covers the time, so that a receiver can reject a replayed request. */
function signed (body: string, secret: string | undefined, wallMs: number): Record<string, string> {
  if (secret === undefined) return {}
  const timestamp = String(Math.floor(wallMs / 1000))
  const signature = createHmac('sha256', secret).update(`${timestamp}.${body}`).digest('hex')
  return { 'x-ringmq-timestamp': timestamp, 'x-ringmq-signature': `sha256=${signature}` }
}

const readSecret = async (path: string): Promise<string> => (await readSettingFile(path, path)).trim()
