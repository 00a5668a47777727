/** The addresses that follow from the setting `http.public_url`, which has no slash at its end. */

export const signInPath = '/ui/sign-in'
export const callbackPath = '/ui/sign-in/callback'

/** Returns the path under which a proxy serves the broker, such as `/mq`, or nothing. */
export const pathPrefixOf = (publicUrl: string): string => URL.parse(publicUrl)?.pathname.replace(/\/+$/, '') ?? ''

/** A prefix must not look like one of the broker's own paths, because a proxy may or may not have removed it. */
export function isPublicUrl (text: string): boolean {
  return /^https?:\/\/[^\s/\\@?#]+(\/[\w.~-]+)*\/?$/i.test(text) && URL.canParse(text) &&
    !/^\/(ui|api$|api\/v1|health|ready|metrics|cluster$|cluster\/status)(\/|$)|\/ui$/.test(pathPrefixOf(text))
}

/** Returns a request's target as it would be without a proxy. */
export function withoutPrefix (target: string, prefix: string): string {
  if (prefix === '' || !target.startsWith(prefix)) return target
  const rest = target.slice(prefix.length)
  return rest.startsWith('/') ? rest : rest === '' || rest.startsWith('?') ? `/${rest}` : target
}
