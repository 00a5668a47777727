/** The path prefix under which a proxy serves the broker, such as `/mq`, or ''. It comes from this script's URL. */
export const root = /^(.*)\/ui\/assets\/[^/]+$/.exec(new URL(import.meta.url).pathname.replace(/^\/+/, '/'))?.[1] ?? ''
