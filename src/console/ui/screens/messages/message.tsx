/** The panel that shows one message in full, and the dialog that exports messages to a file. */
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { Opener } from '../../components/action.tsx'
import { Facts, Segments } from '../../components/basics.tsx'
import { BytesView, Headers, isWhole, loadedBytesMax } from '../../components/bytes.tsx'
import { Command } from '../../components/code.tsx'
import { closeDialog, Dialog, Drawer } from '../../components/dialog.tsx'
import { Loaded } from '../../components/page.tsx'
import { useAddress } from '../../state/address.ts'
import { api, type QueryFor } from '../../state/api.ts'
import { usePolled } from '../../state/polling.ts'
import { urlOf } from '../../text/command.ts'
import { dateTime } from '../../text/format.ts'
import { Resend } from './produce.tsx'

/** A side panel that shows one message. `position` is its partition and offset, such as `0-17`. */
export function MessageDrawer ({ topic, position }: { topic: string, position: string }): VNode {
  const address = useAddress()
  const [partition = 0, offset = 0] = position.split('-').map(Number)
  const query = { isolation: 'uncommitted' in address.query ? 'read-uncommitted' as const : undefined }
  const call = api('GET /topics/:topic/partitions/:partition/messages/:offset', {
    topic,
    partition,
    offset,
    query: { ...query, truncate: loadedBytesMax }
  })
  const loaded = usePolled(call, { isConstant: true })
  const download = (part: 'key' | 'value') =>
    api('GET /topics/:topic/partitions/:partition/messages/:offset/:part', { topic, partition, offset, part, query })
  const footer = loaded.data && (isWhole(loaded.data)
    ? <Opener icon='redo' dialog={<Resend topic={topic} message={loaded.data} />}>Resend</Opener>
    : <p class='muted'>This message is too large to resend here.</p>)
  return <Drawer title={`Message ${offset} of partition ${partition}`} parameter='message' footer={footer}>
    <Loaded from={loaded}>
      {message =>
        <>
          <Facts facts={{ Topic: topic, Partition: partition, Offset: offset, Time: dateTime(message.timestamp) }} />
          <BytesView label='Value' bytes={message.value} download={download('value')} />
          <BytesView label='Key' bytes={message.key} download={download('key')} />
          <Headers headers={message.headers} />
          <details>
            <summary>As a curl command</summary>
            <Command call={call} />
          </details>
        </>}
    </Loaded>
  </Drawer>
}

export function Export (
  { topic, query }: { topic: string, query: QueryFor<'GET /topics/:topic/messages/export'> }
): VNode {
  const [format, setFormat] = useState<'ndjson' | 'csv'>('ndjson')
  const [limit, setLimit] = useState<'1000' | '100000' | 'all'>('1000')
  const [undecoded, setUndecoded] = useState<'fail' | 'skip'>('fail')
  const decodes = (query.contains ?? query.key ?? query.json) !== undefined
  const call = api('GET /topics/:topic/messages/export', {
    topic,
    query: { ...query, format, limit: limit === 'all' ? undefined : Number(limit), ...decodes && { undecoded } }
  })
  return <Dialog title='Export messages'>
    <div class='body'>
      <p>The file contains the messages that match the current search, in its order.</p>
      <div class='actions'>
        <Segments label='Format' value={format} onChange={setFormat} options={{ ndjson: 'NDJSON', csv: 'CSV' }} />
        <Segments
          label='Messages'
          value={limit}
          onChange={setLimit}
          options={{ 1000: 'First 1,000', 100000: 'First 100,000', all: 'All' }} />
      </div>
      {decodes && <div class='actions'>
        <span>If the search cannot judge a message:</span>
        <Segments
          label='Undecoded messages'
          value={undecoded}
          onChange={setUndecoded}
          options={{ fail: 'Fail the download', skip: 'Leave it out' }} />
      </div>}
      {decodes && undecoded === 'skip' &&
        <p class='muted'>The file may be incomplete. The search on this page counts the messages that it lacks.</p>}
      <Command call={call} />
    </div>
    <footer>
      <a class='button primary' href={urlOf(call)} download onClick={() => setTimeout(closeDialog)}>Download</a>
    </footer>
  </Dialog>
}
