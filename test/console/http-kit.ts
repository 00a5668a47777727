/** An HTTP client that sends exactly the headers that a test names, unlike `fetch`. */
import { readFileSync } from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import { text } from 'node:stream/consumers'

export interface Sending {
  readonly method?: string
  readonly headers?: http.OutgoingHttpHeaders
  /** An object is sent as JSON. */
  readonly body?: object | string
  /** `USER:PASSWORD` */
  readonly auth?: string
  /** With a certificate authority, the request uses TLS. */
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
}

export interface Reply {
  readonly status: number
  readonly headers: http.IncomingHttpHeaders
  readonly text: string
  readonly json: any
}

/** Resolves when the response begins. */
export async function open (address: string, path: string, sending: Sending = {}): Promise<http.IncomingMessage> {
  const { body, ...options } = sending
  const [client, scheme] = sending.ca === undefined ? [http, 'http'] : [https, 'https']
  return await new Promise((resolve, reject) => {
    client.request(`${scheme}://${address}`, { ...options, path, servername: '', agent: false }, resolve)
      .on('error', reject).end(typeof body === 'object' ? JSON.stringify(body) : body)
  })
}

export async function send (address: string, path: string, sending?: Sending): Promise<Reply> {
  const response = await open(address, path, sending)
  const body = await text(response)
  const isJson = body !== '' && /[/+]json/.test(response.headers['content-type'] ?? '')
  return { status: response.statusCode!, headers: response.headers, text: body, json: isJson ? JSON.parse(body) : {} }
}

/** Whether a process has ended. An orphan stays a zombie in a container whose first process reaps none. */
export function hasEnded (pid: number): boolean {
  try {
    process.kill(pid, 0)
    return process.platform === 'linux' && /\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return true
  }
}
