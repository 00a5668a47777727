/** Lets two tests each follow a part of one page, when the parts need different brokers. */
import { sectionsOf } from '../pages.ts'

type Follows = (heading: string) => boolean

/** `top` and `bottom` choose the page's sections before and from this heading. Both accept those of other pages. */
export function splitAt (page: string, heading: string): { top: Follows, bottom: Follows } {
  const headings = sectionsOf(page).map(section => section.heading)
  const index = headings.indexOf(heading)
  if (index === -1) throw new Error(`${page} has no section "${heading}"`)
  return {
    top: name => !headings.slice(index).includes(name),
    bottom: name => !headings.slice(0, index).includes(name)
  }
}
