/** The logo with the name. */
import type { VNode } from 'preact'
import { root } from '../text/root.ts'

export function Brand (): VNode {
  return <a class='brand' href={`${root}/ui`}>
    <img src={`${root}/ui/assets/icon.svg`} alt='' width={26} height={26} />RingMQ
  </a>
}
