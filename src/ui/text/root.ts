/** The path under which a proxy serves the broker, such as `/mq`, or nothing. The script's own address tells it. */
export const root = /^(.*)\/ui\/assets\/[^/]+$/.exec(new URL(import.meta.url).pathname.replace(/^\/+/, '/'))?.[1] ?? ''
