/** The logo with the name. */
import type { VNode } from 'preact'

export function Brand (): VNode {
  return <a class='brand' href='/ui'>
    <img src='/ui/assets/icon.svg' alt='' width={26} height={26} />RingMQ
  </a>
}
