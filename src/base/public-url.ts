/** URL paths for a broker that is reached at the setting `http.public_url`, which has no trailing slash. */

export const signInPath = '/ui/sign-in'
export const callbackPath = '/ui/sign-in/callback'

/** Returns the path under which a proxy serves the broker, such as `/mq`, or '' if there is none. */
export const pathPrefixOf = (publicUrl: string): string => URL.parse(publicUrl)?.pathname.replace(/\/+$/, '') ?? ''

/**
 * Validates `http.public_url`. Its path must not look like one of the broker's own paths, or the broker could not tell
 * whether a proxy has stripped that prefix from a request.
 */
export function isPublicUrl (text: string): boolean {
  return /^https?:\/\/[^\s/\\@?#]+(\/[\w.~-]+)*\/?$/i.test(text) && URL.canParse(text) &&
    !/^\/(ui|api$|api\/v1|health|ready|metrics|cluster$|cluster\/status)(\/|$)|\/ui$/.test(pathPrefixOf(text))
}

/** Removes the reverse proxy's path prefix from a request's URL, if the prefix is there. */
export function withoutPrefix (target: string, prefix: string): string {
  if (prefix === '' || !target.startsWith(prefix)) return target
  const rest = target.slice(prefix.length)
  return rest.startsWith('/') ? rest : rest === '' || rest.startsWith('?') ? `/${rest}` : target
}
