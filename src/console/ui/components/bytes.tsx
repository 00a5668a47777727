/** Shows message keys, values, headers and job bodies as JSON, text or hexadecimal, or decoded by their schema. */
import type { VNode } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import type { Payload } from '../../api/schemas/common.ts'
import type { Message } from '../../api/schemas/messages.ts'
import { hexDump, rawBytes, textOf } from '../text/bytes.ts'
import { type Call, urlOf } from '../text/command.ts'
import { bytes as size, sentence } from '../text/format.ts'
import { indentedJson } from '../text/json.ts'
import { Badge, Notice, Segments } from './basics.tsx'
import { Code } from './code.tsx'
import { Icon } from './icon.tsx'

/** How many bytes of each value a list requests from the API, to show as an excerpt. */
export const excerptBytes = 300
export const shownMax = 100_000
/** The page loads this much of each part of a message, and offers a download for more. */
export const loadedBytesMax = 4 * 2 ** 20

/** Whether the API has returned all of a message. It truncates a very large one, and leaves out its last headers. */
export const isWhole = ({ key, value, headers }: Message): boolean =>
  headers[0]?.name !== 'ringmq-omitted-headers' &&
  ![key, value, ...headers.map(header => header.value)].some(bytes => bytes?.truncated)

/** Shows the start of a key, value or job body on one line, for a table cell. */
export function Excerpt ({ bytes }: { bytes: Payload | null }): VNode {
  if (bytes?.decoded !== undefined) {
    return <>
      {bytes.decodeWarning !== undefined && <Badge tone='warning'>in part</Badge>}
      <Excerpt bytes={bytes.decoded} />
      {bytes.rest !== undefined && <span class='muted'>@{bytes.rest}</span>}
    </>
  }
  if (bytes === null || bytes.size === 0) return <span class='muted'>{bytes === null ? 'null' : 'empty'}</span>
  return <>
    {bytes.decodeError === undefined
      ? bytes.base64 !== undefined && <Badge>binary</Badge>
      : <Badge tone='warning'>not decoded</Badge>}
    <code>{textOf(bytes).slice(0, excerptBytes)}</code>
  </>
}

/** Says why keys or values are shown as bytes although they name a schema. */
export function DecodeErrors ({ of }: { of: ReadonlyArray<Payload | null> }): VNode | null {
  const reasons = [...new Set(of.flatMap(bytes => bytes?.decodeError ?? []))]
  if (reasons.length === 0) return null
  return <Notice tone='warning' title='Shown as bytes.'>{reasons.slice(0, 3).map(sentence).join(' ')}</Notice>
}

const formatNames = { avro: 'Avro', protobuf: 'Protobuf', json: 'JSON' }

function summaryOf ({ size: bytes, base64, schema, rest }: Payload): string {
  const facts = schema === undefined
    ? [base64 !== undefined && 'not UTF-8']
    : [schema.name, `${schema.format === undefined ? '' : `${formatNames[schema.format]} `}schema ${schema.id}`]
  return [size(bytes), ...facts, rest && `followed by ${rest}`].filter(Boolean).join(', ')
}

type View = 'json' | 'text' | 'hex'

export function BytesView (
  { label, bytes, download }: { label: string, bytes: Payload | null, download?: Call }
): VNode {
  const text = bytes === null ? '' : textOf(bytes.decoded ?? bytes)
  const tokens = useMemo(() => text.length > shownMax ? undefined : indentedJson(text), [text])
  const [chosen, setView] = useState<View>()
  const isDecoded = bytes?.decoded !== undefined
  const isBinary = !isDecoded && (bytes?.base64 ?? bytes?.decodeError) !== undefined
  const view = chosen ?? (isBinary ? 'hex' : tokens === undefined ? 'text' : 'json')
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
        <span class='muted'>{summaryOf(bytes)}</span>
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
    <DecodeErrors of={[bytes]} />
    {bytes.decodeWarning !== undefined &&
      <Notice tone='warning' title='Decoded in part.'>{bytes.decodeWarning}</Notice>}
    <Code label={label} text={view === 'hex' ? shown : text}>
      {view === 'json'
        ? tokens?.map(({ kind, text }, index) =>
          kind === 'layout' ? text : <span key={index} class={kind}>{text}</span>
        )
        : shown}
    </Code>
    {((view === 'hex' ? bytes : bytes.decoded ?? bytes).truncated ||
      (view === 'hex' ? bytes.size : text.length) > shownMax) &&
      <p class='muted'>Only the beginning is shown.{download && ' The download has all of it.'}</p>}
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
