/**
 * Makes invisible characters visible in every text that the page renders, because names, keys and errors come from
 * untrusted clients. This is done by one hook in the renderer, so that no screen can forget it.
 */
import { Fragment, options } from 'preact'
import { visible } from '../text/visible.ts'

export function guardText (): void {
  const previous = options.vnode
  options.vnode = vnode => {
    if (typeof vnode.type === 'string' || vnode.type === Fragment) {
      const props = vnode.props as Record<string, unknown>
      const keepsLines = vnode.type === 'pre'
      const guard = (child: unknown): unknown =>
        typeof child === 'string' ? visible(child, { keepsLines }) : Array.isArray(child) ? child.map(guard) : child
      for (const name of ['children', 'title', 'aria-label']) if (name in props) props[name] = guard(props[name])
    }
    previous?.(vnode)
  }
}
