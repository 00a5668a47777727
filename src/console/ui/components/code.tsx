/** Blocks of text that can be copied: commands, errors and message bodies. */
import type { VNode } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { curlLogin, useMe } from '../state/me.ts'
import { type Call, curl } from '../text/command.ts'
import { Button, type Parent, type Tone } from './basics.tsx'

/** A text block with a button that copies `text`. If given, `children` are displayed in place of `text`. */
export function Code ({ label, text, tone, children }: Parent & { label: string, text: string, tone?: Tone }): VNode {
  const block = useRef<HTMLPreElement>(null)
  const [copied, setCopied] = useState<string>()
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text)
    } catch {
      // Fall back to `execCommand`, because browsers offer the Clipboard API only to HTTPS and loopback origins.
      const field = Object.assign(document.createElement('textarea'), { value: text, className: 'unseen' })
      block.current!.append(field)
      field.select()
      document.execCommand('copy')
      field.remove()
    }
    setCopied(text)
  }
  return <div class={`code ${tone ?? ''}`}>
    <pre ref={block} tabIndex={0} role='group' aria-label={label}>{children ?? text}</pre>
    <Button kind='quiet' icon={copied === text ? 'check' : 'copy'} label={`Copy: ${label}`} onClick={copy} />
  </div>
}

export function Command ({ call }: { call: Call }): VNode {
  const me = useMe()
  return <Code label='Command' text={curl(call, location.origin, curlLogin(me))} />
}
