/** Shows message keys, values, headers and job bodies in one of three views: JSON, text or hexadecimal. */
import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Bytes } from '../../console/api/schemas/common.ts'
import type { Message } from '../../console/api/schemas/messages.ts'
import { hexDump, rawBytes, textOf } from '../text/bytes.ts'
import { type Call, urlOf } from '../text/command.ts'
import { bytes as size } from '../text/format.ts'
import { indentedJson } from '../text/json.ts'
import { Badge, Segments } from './basics.tsx'
import { Code } from './code.tsx'
import { Icon } from './icon.tsx'

/** How many bytes of each value a list requests from the API, to show as an excerpt. */
export const excerptBytes = 300
export const shownMax = 100_000

/** Shows the start of a key, value or job body on one line, for a table cell. */
export function Excerpt ({ bytes }: { bytes: Bytes | null }): VNode {
  if (bytes === null || bytes.size === 0) return <span class='muted'>{bytes === null ? 'null' : 'empty'}</span>
  return <>
    {bytes.base64 !== undefined && <Badge>binary</Badge>}
    <code>{textOf(bytes).slice(0, excerptBytes)}</code>
  </>
}

type View = 'json' | 'text' | 'hex'

export function BytesView ({ label, bytes, download }: { label: string, bytes: Bytes | null, download?: Call }): VNode {
  const text = bytes === null ? '' : textOf(bytes)
  const tokens = useMemo(() => text.length > shownMax ? undefined : indentedJson(text), [text])
  const [view, setView] = useState<View>(bytes?.base64 !== undefined ? 'hex' : tokens === undefined ? 'text' : 'json')
  if (bytes === null) {
    return <div class='part'>
      <h3>
        {label}
        <span class='muted'>null</span>
      </h3>
    </div>
  }
  const shown = view === 'hex' ? hexDump(rawBytes(bytes).subarray(0, shownMax)) : text.slice(0, shownMax)
  return <div class={`part ${view}`}>
    <div>
      <h3>
        {label}
        <span class='muted'>{size(bytes.size)}{bytes.base64 !== undefined && ', not UTF-8'}</span>
      </h3>
      <div class='actions'>
        <Segments<View>
          label={`${label} as`}
          value={view}
          onChange={setView}
          options={{ ...tokens && { json: 'JSON' }, text: 'Text', hex: 'Hex' }} />
        {download &&
          <a class='button quiet' href={urlOf(download)} download aria-label={`Download: ${label}`} title='Download'>
            <Icon name='download' />
          </a>}
      </div>
    </div>
    <Code label={label} text={view === 'hex' ? shown : text}>
      {view === 'json'
        ? tokens?.map(({ kind, text }, index) =>
          kind === 'layout' ? text : <span key={index} class={kind}>{text}</span>
        )
        : shown}
    </Code>
    {(bytes.truncated || (view === 'hex' ? bytes.size : text.length) > shownMax) &&
      <p class='muted'>Only the beginning is shown.</p>}
  </div>
}

export function Headers ({ headers }: Pick<Message, 'headers'>): VNode {
  return <div class='part'>
    <h3>Headers{headers.length === 0 && <span class='muted'>none</span>}</h3>
    {headers.length > 0 && <dl class='pairs'>
      {headers.slice(0, 500).map(({ name, value }, index) =>
        <div key={index}>
          <dt>
            <code>{name}</code>
          </dt>
          <dd>
            {value?.base64 !== undefined && <Badge>base64</Badge>}
            {value === null
              ? <span class='muted'>null</span>
              : <code>{(value.text ?? value.base64)!.slice(0, shownMax)}</code>}
          </dd>
        </div>
      )}
    </dl>}
    {headers.length > 500 && <p class='muted'>Only the first 500 are shown.</p>}
  </div>
}
